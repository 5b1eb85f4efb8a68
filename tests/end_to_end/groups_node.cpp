// Counters in groups, as a node and as a client. With MAY_BLOCK in the environment, the state machine has a thread of its own.
// With HAS_OWN_HANDLER, the program handles SIGABRT itself.
// Usage: groups-node OPTION ...              uses `run_program`
//        groups-node client CLUSTER-FILE     uses `connect_groups` until standard input ends
// Both read these commands from standard input, and answer each with a line of JSON:
//   start IN-FLIGHT BYTES MILLISECONDS       starts writes of that size, whose `apply` takes that time
//   stop                                     ends them, and compares each counter with its acknowledged writes
//   add GROUP, crash GROUP, hang GROUP, owner GROUP, status
#include "synod/actors/role/hosting/system_random.hpp"
#include "synod/synod.hpp"

#include <nlohmann/json.hpp>

#include <csignal>
#include <iostream>
#include <latch>
#include <random>
#include <sstream>
#include <thread>

namespace {

using namespace std::chrono_literals;
using clock_type = std::chrono::steady_clock;
using nlohmann::json;

struct add {
  std::string key;
  std::string padding{};
  int64_t milliseconds = 0;
};
struct value {
  std::string key;
};
struct crash {};
struct owner {}; // Returns the keys from "0" to "9" that the group owns.

struct counters {
  std::map<std::string, int64_t> by_key;

  int64_t apply(const add& x) {
    std::this_thread::sleep_for(std::chrono::milliseconds{x.milliseconds});
    return ++by_key[x.key];
  }
  void apply(const crash&) { std::abort(); }
  std::string apply(const owner&, synod::step& at) {
    std::string keys = "0123456789";
    std::erase_if(keys, [&](char key) { return !at.group.owns({&key, 1}); });
    return keys;
  }
  int64_t query(const value& x) const { return by_key.contains(x.key) ? by_key.at(x.key) : 0; }
};

synod::machine<counters> described() {
  auto machine = synod::machine<counters>("counters")
                   .command<add>("add")
                   .command<value>("value")
                   .command<crash>("crash")
                   .command<owner>("owner");
  return std::getenv("MAY_BLOCK") ? machine.may_block() : machine;
}

/// Each writer has a new key, and starts its next write when the previous one has returned. The groups get the writers in turn.
class writers {
public:
  writers(synod::group_clients<counters> clients, unsigned count, size_t bytes, int64_t milliseconds)
    : clients_{std::move(clients)}, all_(count), running_{count} {
    std::mt19937_64 random{synod::system_random()};
    for (unsigned i = 0; auto& one : all_) {
      one.command = {"", std::string(bytes, 'x'), milliseconds};
      do
        one.command.key = std::to_string(random());
      while (synod::group_of_key(one.command.key, clients_.size()) != i % clients_.size());
      ++i;
      write(one);
    }
  }

  json stop() {
    is_stopping_ = true;
    running_.wait();
    std::chrono::duration<double> length = clock_type::now() - started_, slowest{};
    int64_t acknowledged = 0, failed = 0, wrong = 0;
    for (auto& one : all_) {
      auto stored = clients_.of(one.command.key).call(value{one.command.key}, patience).get();
      if (stored < one.acknowledged || stored > one.acknowledged + one.unknown) {
        ++wrong;
        std::cerr << "key " << one.command.key << ": " << stored << " stored, " << one.acknowledged << " acknowledged\n";
      }
      acknowledged += one.acknowledged;
      failed += one.failed;
      slowest = std::max<decltype(slowest)>(slowest, one.slowest);
    }
    return {{"acknowledged", acknowledged},
            {"failed", failed},
            {"wrong", wrong},
            {"seconds", length.count()},
            {"slowest", slowest.count()}};
  }

  static constexpr auto patience = 2min;

private:
  struct writer {
    add command;
    int64_t acknowledged = 0, failed = 0, unknown = 0;
    clock_type::duration slowest{};
  };

  void write(writer& one) {
    clients_.of(one.command.key).call(one.command, patience).then([this, &one, started = clock_type::now()](auto& result) {
      try {
        result.get();
        ++one.acknowledged;
      } catch (const synod::error& why) {
        ++one.failed;
        one.unknown += why.may_have_been_performed();
        std::cerr << "a write has failed: " + std::string{why.what()} + "\n";
      }
      one.slowest = std::max(one.slowest, clock_type::now() - started);
      if (is_stopping_ || one.failed >= 100)
        running_.count_down();
      else
        write(one);
    });
  }

  synod::group_clients<counters> clients_;
  std::vector<writer> all_;
  std::atomic<bool> is_stopping_ = false;
  std::latch running_;
  clock_type::time_point started_ = clock_type::now();
};

json status_of(const synod::node_groups<counters>& node) {
  auto status = node.status();
  return {{"groups", node.hosted_groups()}, {"ready", status.is_ready_for_writes}, {"why", status.why_not_ready}};
}

void read_commands(const synod::group_clients<counters>& clients, const synod::node_groups<counters>* node) {
  std::optional<writers> load;
  for (std::string line; std::getline(std::cin, line);) {
    std::string command;
    unsigned first = 0, second = 0, third = 0;
    std::istringstream{line} >> command >> first >> second >> third;
    json answer;
    try {
      if (command == "start")
        load.emplace(clients, first, second, third);
      else if (command == "stop")
        answer = load.value().stop();
      else if (command == "add")
        answer = clients[first].call(add{"counter"}, std::chrono::seconds{second > 0 ? second : 120}).get();
      else if (command == "crash")
        clients[first].call(crash{}, writers::patience).get();
      else if (command == "hang")
        clients[first].call(add{"counter", "", 3'600'000});
      else if (command == "owner")
        answer = clients[first].call(owner{}, writers::patience).get();
      else if (node)
        answer = status_of(*node);
    } catch (const synod::error& why) {
      answer = why.what();
    }
    std::cout << answer << std::endl;
  }
}

} // namespace

int main(int argc, char** argv) try {
  if (argc == 3 && argv[1] == std::string_view{"client"}) {
    auto clients = synod::connect_groups(argv[2], described());
    std::cout << "connected" << std::endl;
    read_commands(clients, nullptr);
    return 0;
  }
  if (std::getenv("HAS_OWN_HANDLER"))
    std::signal(SIGABRT, [](int) { std::_Exit(9); });
  return synod::run_program(described(), argc, argv, [](auto& node, const std::stop_token& stop) {
    std::thread{[&node] { read_commands(node.clients(), &node); }}.detach();
    std::latch stopped{1};
    std::stop_callback at_stop{stop, [&] { stopped.count_down(); }};
    stopped.wait();
    std::cerr << "the program has stopped its work\n";
  });
} catch (const synod::start_error& why) {
  std::cerr << "error: " << why.what() << std::endl;
  return why.is_bad_input() ? 2 : 1;
}
