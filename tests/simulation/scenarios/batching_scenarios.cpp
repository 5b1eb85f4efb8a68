// Scenarios about which commands share a slot.
#include "simulation/scenarios/scenarios.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod::simulation {

namespace batching_stories {

using namespace std::chrono_literals;
using node = scripted_cluster::node;
using request = scripted_cluster::request;

/// Counts the slots that are proposed while it exists.
class slot_count {
public:
  explicit slot_count(scripted_cluster& cluster) : cluster_{cluster} {
    cluster_.on_message = [this](auto, const caf::message& content) {
      if (content.match_elements<propose_atom, message<schema::Pvalue>, uint64_t>())
        slots_.insert(content.get_as<message<schema::Pvalue>>(1)->getSlot());
    };
  }
  slot_count(const slot_count&) = delete;
  ~slot_count() { cluster_.on_message = nullptr; }

  void check_at_most(size_t limit) const {
    cluster_.check(!slots_.empty() && slots_.size() <= limit,
                   fmt::format("at most {} slots are used, not {}", limit, slots_.size()));
  }

private:
  scripted_cluster& cluster_;
  std::set<slot_number> slots_;
};

/// Returns the leader's node, after moving the clients close to it.
node leader_near_clients(scripted_cluster& cluster) {
  auto leader = cluster.nodes().leader;
  cluster.set_latency(cluster.client_index(), leader, 5us);
  cluster.context.net->between(cluster.client_index(), leader).jitter = 5us;
  cluster.context.net->between(leader, cluster.client_index()).jitter = 5us;
  return leader;
}

/// Clients that each send INCR when their previous one is answered.
class waiting_clients {
public:
  waiting_clients(scripted_cluster& cluster, node at, size_t count) : cluster_{cluster} {
    while (latest_.size() < count) {
      latest_.emplace(cluster.send(at, "INCR n"), 0);
      cluster.wait(70us);
    }
  }

  /// Continues until this many further commands are answered.
  void run(size_t commands) {
    for (; commands > 0; --commands) {
      auto answered = latest_.end();
      cluster_.wait_until("a client is answered", scripted_cluster::patience, [&] {
        answered = std::ranges::find_if(latest_, [&](auto& client) { return cluster_.received(client.first).ends_with("\r\n"); });
        return answered != latest_.end();
      });
      auto count = std::stoul(cluster_.await_reply(answered->first));
      cluster_.check(count > std::exchange(answered->second, count), "the writes of a client are performed in order");
      cluster_.check(counts_.insert(count).second, "each write is performed once");
      cluster_.send_next(answered->first, "INCR n");
    }
  }
  /// Lets all clients but one leave after their next reply. Returns the remaining one, after its reply.
  request leave_one() {
    for (auto [client, count] : latest_)
      cluster_.await_reply(client);
    return latest_.begin()->first;
  }

private:
  scripted_cluster& cluster_;
  std::map<request, size_t> latest_;
  std::set<size_t> counts_;
};

void waiting_clients_share_slots(scripted_cluster& cluster) {
  waiting_clients clients{cluster, leader_near_clients(cluster), 8};
  clients.run(400);
  {
    const slot_count slots{cluster};
    clients.run(800);
    slots.check_at_most(110);
  }
  auto last = clients.leave_one();
  cluster.send_next(last, "INCR n");
  cluster.check(cluster.reply_to(last, 5ms) == "1209", "a write does not wait long for clients that have left");
}

constexpr size_t transactions = 200;

request send_transactions(scripted_cluster& cluster, node to) {
  std::string all;
  for (size_t i = 0; i < transactions; ++i)
    all += "MULTI\r\nINCR first\r\nEXPIRE first 1000\r\nINCR second\r\nEXEC\r\n";
  return cluster.send(to, all + "QUIT");
}

void check_whole_transactions(scripted_cluster& cluster, node at) {
  cluster.expect(at, R"(EVAL "return redis.call('GET', 'first') == redis.call('GET', 'second') and 'equal' or 'split'" 0)",
                 "equal");
}

void check_replies_in_order(scripted_cluster& cluster, request sent, size_t earlier) {
  std::string expected;
  for (auto count = earlier + 1; count <= earlier + transactions; ++count)
    expected += fmt::format("+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n:{0}\r\n:1\r\n:{0}\r\n", count);
  cluster.check(cluster.all_replies_to(sent) == expected + "+OK\r\n", "each transaction is performed once, and in order");
}

void pipelined_transactions_share_slots(scripted_cluster& cluster) {
  auto [leader, writer, reader] = cluster.nodes();
  {
    const slot_count slots{cluster};
    check_replies_in_order(cluster, send_transactions(cluster, writer), 0);
    slots.check_at_most(5);
  }
  auto sent = send_transactions(cluster, writer);
  cluster.wait_until_sent(leader, "decision");
  check_whole_transactions(cluster, reader);
  cluster.kill(leader);
  check_whole_transactions(cluster, reader);
  check_replies_in_order(cluster, sent, transactions);
}

void expiries_share_slots(scripted_cluster& cluster) {
  auto leader = cluster.nodes().leader;
  std::string writes;
  for (int i = 0; i < 400; ++i)
    writes += fmt::format("SET key{} v PX {}\r\n", i, 1000 + 5 * i);
  cluster.all_replies_to(cluster.send(leader, writes + "QUIT"));
  {
    const slot_count slots{cluster};
    cluster.wait(3100ms);
    slots.check_at_most(48);
  }
  cluster.expect(leader, "DBSIZE", "1"); // The key of the start remains.
  for (int i = 0; i < 20; ++i) {         // As the test of an application would.
    cluster.expect(leader, "SET brief v PX 5", "OK");
    cluster.wait(10ms);
    cluster.expect(leader, "GET brief", "(nil)");
  }
}

void copies_stay_apart(scripted_cluster& cluster) {
  auto [leader, writer, other] = cluster.nodes();
  cluster.expect(writer, "SETRANGE original 9999 a", "10000");
  cluster.expect(writer, "COPY original copy", "1");
  cluster.expect(writer, "SETRANGE original 9999 b", "10000");
  cluster.expect(other, "GETRANGE copy -1 -1", "a");
  cluster.expect(leader, "GETRANGE original -1 -1", "b");
}

constexpr std::array all_batching_scenarios{
  scenario{"waiting-clients-share-slots",
           "eight clients that wait for each reply share each slot, and the last of them waits at most 1 ms for the others",
           waiting_clients_share_slots},
  scenario{"pipelined-transactions-share-slots",
           "200 pipelined transactions take at most five slots, and stay whole and in order when the leader fails",
           pipelined_transactions_share_slots},
  scenario{"expiries-share-slots",
           "200 keys that expire in each second need 20 slots in that time, but a single key expires at once",
           expiries_share_slots},
  scenario{"copies-stay-apart", "a change of a large string does not change its copy", copies_stay_apart},
};

} // namespace batching_stories

std::span<const scenario> batching_scenarios() {
  return batching_stories::all_batching_scenarios;
}

} // namespace synod::simulation
