#include "synod/apps/simulation/faults/stop_trials.hpp"

#include "synod/actors/node/health/ok_to_stop.hpp"
#include "synod/apps/simulation/checks/run_result.hpp"

namespace synod::simulation {

namespace {

constexpr std::chrono::milliseconds ask_interval{200};
constexpr std::chrono::seconds ask_time{8};

} // namespace

void stop_trials::start() {
  world_.time.at(random_.between(duration{0}, duration{world_.drawn.options.virtual_time}),
                 [this] { asks_until_ = world_.time.now() + ask_time; });
  on_tick();
}

void stop_trials::on_tick() {
  if (world_.time.now() > world_.drawn.options.virtual_time || trials_.size() >= max_trials)
    return;
  if (auto latest = world_.checks->expected().latest().number(); std::exchange(configuration_, latest) != latest)
    asks_until_ = world_.time.now() + ask_time;
  if (world_.time.now() < asks_until_ && ask())
    asks_until_ = {};
  world_.time.after(ask_interval, [this] { on_tick(); });
}

/// Returns whether a node was released.
bool stop_trials::ask() {
  std::vector<simulated_host*> answering;
  std::vector<message<schema::NodeStatus>> reached;
  uint64_t known = 0;
  for (auto& host : world_.hosts) {
    if (host->disk().was_damaged())
      return false;
    if (host->has_roles() && !host->is_paused() && !host->runs_copy) {
      reached.push_back(answering.emplace_back(host.get())->report().status);
      known = std::max(known, host->members().number());
    }
  }
  for (size_t i = 0, first = random_.next() >> 1; i < answering.size(); ++i) {
    auto& victim = *answering[(first + i) % answering.size()];
    if (!victim.members().is_member(victim.id()) || why_not_stop(victim.node_name(), reached))
      continue;
    world_.tracer.record(world_.time.now(), "ok-to-stop RELEASES {}", victim.node_name());
    auto& added = trials_.emplace_back(trial{victim.node_name(), world_.time.now(), known});
    for (auto* host : answering)
      if (host->node_name() != victim.node_name() && !host->members().was_removed(host->id()))
        added.hosts.emplace(host->index(), host->copy());
    return true;
  }
  return false;
}

void stop_trials::run_all(steady_client& client) {
  for (auto& copied : std::exchange(trials_, {}))
    if (!world_.checks->broken())
      run(copied, client);
}

void stop_trials::run(const trial& copied, steady_client& client) {
  auto at_ms = copied.at / std::chrono::milliseconds{1};
  world_.tracer.record(world_.time.now(), "THE HOSTS OF {} ms START without {}", at_ms, copied.released);
  for (auto& [index, image] : copied.hosts)
    world_.hosts[index]->start_from(image);
  auto sum_of = [&](auto value_of) {
    uint64_t sum = 0;
    for (auto& [index, image] : copied.hosts)
      sum += value_of(*world_.hosts[index]);
    return sum;
  };
  auto performed = [&] { return sum_of([](auto& host) { return host.inspect().slot_out().value_or(0); }); };
  // A write may have run away just when the node was released. Its failure needs all replicas.
  auto has_abstained = [](simulated_host& host) {
    auto* role = host.has_roles() ? host.inspect().find<replica>() : nullptr;
    return role && role->parts().failures.abstentions().open_in(role->slot_out());
  };
  auto is_exempt = [&] {
    return sum_of([&](auto& host) { return host.members().number() > copied.configuration || has_abstained(host); }) > 0;
  };
  client.probe_service();
  // Progress extends the limit, because a replica with a WINDOW of one slot learns slowly.
  for (auto before = performed();
       !world_.run_until(world_.time.now() + liveness_limit, [&] { return client.is_served() || is_exempt(); });)
    if (std::exchange(before, performed()) == performed())
      world_.checks->fail(
        "ok-to-stop",
        fmt::format("node {} was released at {} ms, but the restarted others do not serve without it", copied.released, at_ms));
  for (auto& host : world_.hosts)
    host->stop(simulated_host::stop_mode::quiet);
}

} // namespace synod::simulation
