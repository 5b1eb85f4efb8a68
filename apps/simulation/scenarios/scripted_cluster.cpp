#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

#include "synod/apps/simulation/faults/mutants.hpp"
#include "synod/apps/simulation/scenarios/scenario.hpp"
#include "synod/apps/web_ui/steps/reply_text.hpp"

#include <algorithm>

namespace synod::simulation {

std::string set_command(const std::string& key, size_t value_bytes) {
  return fmt::format("*3\r\n$3\r\nSET\r\n${}\r\n{}\r\n${}\r\n{}", key.size(), key, value_bytes, std::string(value_bytes, 'x'));
}

scripted_cluster::scripted_cluster(simulated_cluster& world) : context{world.context}, world_{world} {
  world_.connect({&client_});
  world_.checks->has_expensive_machines = false; // A story makes claims about times and snapshots.
  world_.net->on_send = [this, check_invariants = world_.net->on_send](const network::transmission& sent) {
    check_invariants(sent);
    value_bytes_ += sent.to < world_.hosts.size() ? sent.value_bytes : 0;
    on_send(sent.from, sent.content);
  };
  set_latency(world_.drawn.latency);
}

void scripted_cluster::play(void (*script)(scripted_cluster&)) {
  plan_loss();
  are_bugs_dormant = true;
  run_script(script);
  is_in_script_ = are_bugs_dormant = false;
  follow_interventions();
}

bool scripted_cluster::run_until(duration end, const std::function<bool()>& done) {
  is_in_script_ = false;
  auto is_done = world_.run_until(end, [&] { return is_taken_over() || done(); });
  is_in_script_ = true;
  end_if_taken_over();
  return is_done;
}

void scripted_cluster::run_script(void (*script)(scripted_cluster&)) try {
  context.enter_together.emplace(); // Stories rely on acceptors that have missed none of the first slots.
  for (auto& started : world_.hosts)
    if (world_.drawn.options.story->cluster.is_running)
      started->start();
  wait_until("the cluster is bootstrapped", patience,
             [this] { return std::ranges::none_of(world_.hosts, &simulated_host::is_waiting); });
  context.enter_together.reset();
  for (node i = 0; i < world_.hosts.size(); ++i)
    if (host(i).alive() && host(i).has("gateway"))
      expect(i, "SET started yes", "OK");
  // Each seed meets the timers of the roles at another moment.
  wait(random_stream{world_.drawn.options.seed, "script"}.between(std::chrono::seconds{3}, std::chrono::seconds{4}));
  earlier_elections_ = ballots_.size();
  longest_wait_ = {};
  value_bytes_ = 0;
  are_bugs_dormant = false;
  start_story();
  script(*this);
  on_message = {};              // The callback may refer to variables of the script.
} catch (const script_ended&) { // The violation is recorded, or the viewer has taken over.
  on_message = {};
}

void scripted_cluster::start_story() {
  world_.tracer.note("script", now(), "THE SCRIPT STARTS: {}", world_.drawn.options.story->claim);
}

simulated_host& scripted_cluster::host(node index) {
  auto& all = world_.context.hosts;
  return **std::find_if(all.begin(), all.end(), [index](auto* host) { return host->index() == index; });
}

void scripted_cluster::on_send(node from, const caf::message& content) {
  if (content.match_elements<message<schema::P1a>>())
    ballots_.insert(ballot_of(content.get_as<message<schema::P1a>>(0)->getBallot()));
  auto is_opening = content.match_elements<message<schema::Request>>() && content.get_as<message<schema::Request>>(0)->isOpen();
  if (awaited_ && awaited_->first == from && !is_opening && facts_of(content).kind == awaited_->second)
    awaited_.reset();
  if (on_message)
    on_message(from, content);
}

scripted_cluster::assignment scripted_cluster::nodes() {
  std::vector<node> all{0, 1, 2};
  auto leads = [this](node candidate) { return host(candidate).inspect().leads(); };
  wait_until("exactly one leader is active", patience, [&] { return std::count_if(all.begin(), all.end(), leads) == 1; });
  std::stable_partition(all.begin(), all.end(), leads);
  return {all[0], all[1], all[2]};
}

void scripted_cluster::check(bool holds, const std::string& claim) {
  if (!holds)
    world_.checks->fail("scenario", "this claim is false: " + claim);
  if (world_.checks->broken())
    throw script_ended{};
}

void scripted_cluster::wait(duration length) {
  check(!run_until(now() + length, [] { return false; }), "time passes");
}

void scripted_cluster::wait_until(const std::string& what, duration limit, const std::function<bool()>& holds) {
  check(run_until(now() + limit, holds), what);
}

void scripted_cluster::wait_until_sent(node from, const std::string& kind) {
  awaited_ = {from, kind};
  wait_until(fmt::format("{} sends {}", host(from).name(), kind), patience, [this] { return !awaited_; });
}

scripted_cluster::request scripted_cluster::send(node to, const std::string& command) {
  end_if_taken_over();
  return client_.send(to, command);
}

std::string scripted_cluster::await_reply(request sent, duration limit) {
  auto& pending = client_.at(sent);
  wait_until(fmt::format("'{:.80}' is answered within {} ms", pending.command, limit / std::chrono::milliseconds{1}),
             std::max(duration{0}, pending.sent_at + limit - now()),
             [&] { return pending.is_closed || first_reply_as_text(pending.received); });
  longest_wait_ = std::max(longest_wait_, now() - pending.sent_at);
  return first_reply_as_text(pending.received).value_or("(connection closed)");
}

std::string scripted_cluster::reply_to(request sent, duration limit) {
  auto reply = await_reply(sent, limit);
  world_.connections->close(sent);
  return reply;
}

std::string scripted_cluster::all_replies_to(request sent, duration limit) {
  auto& pending = client_.at(sent);
  wait_until("the gateway closes the connection", limit, [&] { return pending.is_closed; });
  return pending.received;
}

void scripted_cluster::send_next(request sent, const std::string& command, duration limit) {
  await_reply(sent, limit);
  client_.send_next(sent, command);
}

void scripted_cluster::expect(node at, const std::string& command, const std::string& expected, duration limit) {
  auto reply = reply_to(send(at, command), limit);
  check(reply.starts_with(expected), fmt::format("'{:.80}' returns '{}' (it has returned '{}')", command, expected, reply));
}

void scripted_cluster::terminate(node victim) {
  auto is_retired = host(victim).retire();
  run_until(now() + leader::max_leadership_transfer_time, [&] { return *is_retired; });
  stop(victim, simulated_host::stop_mode::clean);
}

void scripted_cluster::stop(node victim, simulated_host::stop_mode how) {
  end_if_taken_over();
  host(victim).stop(how);
}

void scripted_cluster::start(node stopped) {
  end_if_taken_over();
  host(stopped).start();
}

void scripted_cluster::start_election(node candidate) {
  for (auto& role : host(candidate).roles())
    if (role.name == "leader")
      context.time.as(*role.on, [&] { caf::anon_send(role.handle, lead_atom_v); });
}

void scripted_cluster::freeze(node victim) {
  end_if_taken_over();
  world_.tracer.record(now(), "{} IS PAUSED", host(victim).name());
  host(victim).pause(true);
}

void scripted_cluster::cut(node a, node b, bool holds) {
  end_if_taken_over();
  world_.tracer.record(now(), "the link between {} and {} IS CUT", host(a).name(), host(b).name());
  world_.net->cut(a, b, holds);
  world_.net->cut(b, a, holds);
}

void scripted_cluster::repair(node a, node b) {
  world_.tracer.record(now(), "the link between {} and {} is repaired", host(a).name(), host(b).name());
  world_.net->repair(a, b);
  world_.net->repair(b, a);
}

void scripted_cluster::set_latency(duration one_way) {
  for (uint32_t from = 0; from < world_.net->participants(); ++from)
    for (uint32_t to = 0; to < world_.net->participants(); ++to) {
      world_.net->between(from, to).latency = one_way;
      world_.net->between(from, to).jitter = one_way / 4;
    }
}

void scripted_cluster::set_bandwidth(uint64_t bytes_per_second) {
  for (uint32_t from = 0; from < world_.hosts.size(); ++from)
    for (uint32_t to = 0; to < world_.hosts.size(); ++to)
      world_.net->between(from, to).bytes_per_second = bytes_per_second;
}

void scripted_cluster::set_uplinks(uint64_t bytes_per_second) {
  for (uint32_t from = 0; from < world_.hosts.size(); ++from)
    world_.net->uplink_of(from).bytes_per_second = bytes_per_second;
}

} // namespace synod::simulation
