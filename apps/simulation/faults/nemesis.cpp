#include "synod/apps/simulation/faults/nemesis.hpp"

#include "synod/apps/simulation/faults/disk_damage.hpp"

#include <algorithm>

namespace synod::simulation {

using std::chrono::milliseconds;
using std::chrono::seconds;

nemesis::nemesis(run_context& context, std::vector<simulated_host*> hosts, size_t participants)
  : context_{context}, hosts_{std::move(hosts)}, participants_{participants} {
  for (size_t i = 0; i < fault_count; ++i)
    streams_.emplace_back(context.drawn.options.seed, fault_descriptions()[i].name);
  for (uint32_t i = 0; i < hosts_.size(); ++i)
    if (!context.drawn.spares(i))
      victims_.push_back(i);
  for (uint32_t i = 0; i < hosts_.size(); ++i)
    hosts_[i]->on_end = [this, i] {
      auto& random = stream(fault::disk_error);
      context_.time.after(random.around(seconds{1}), [this, i] { start_node(i); }); // Also after the faults have stopped.
    };
}

void nemesis::start() {
  auto& drawn = context_.drawn;
  for (uint32_t i = 0; i < context_.net->participants(); ++i)
    for (uint32_t j = 0; j < context_.net->participants(); ++j) {
      auto& link = context_.net->between(i, j);
      link.latency = drawn.latency;
      link.jitter = drawn.jitter;
      link.bytes_per_second = i < hosts_.size() && j < hosts_.size() ? drawn.bytes_per_second : 0;
    }
  start_message_faults();
  start_link_faults();
  start_bandwidth_faults();
  start_process_faults();
  start_disk_faults();
  start_disk_outages();
  start_host_faults();
  start_membership_changes();
  start_copies();
  start_upgrades();
}

void nemesis::stop() {
  stopped_ = true;
  context_.tracer.note("fault", context_.time.now(), "FAULTS STOP");
  end_rollback();
  stop_clones();
  if (upgrades_)
    upgrades_->stop();
  for (auto& [from, to] : std::exchange(cuts_, {}))
    context_.net->repair(from, to);
  for (uint32_t i = 0; i < participants_; ++i)
    for (uint32_t j = 0; j < participants_; ++j) {
      auto& link = context_.net->between(i, j);
      link.drop_per_million = link.duplicate_per_million = link.reorder_per_million = 0;
      link.latency = context_.drawn.latency;
      link.extra = duration{0};
      link.bytes_per_second = i < hosts_.size() && j < hosts_.size() ? context_.drawn.bytes_per_second : 0;
    }
  for (uint32_t i = 0; i < hosts_.size(); ++i) {
    auto& host = *hosts_[i];
    host.disk().behaviour().error_per_million = 0;
    host.disk().end_outage();
    host.disk().fill(std::nullopt);
    host.disk_jobs.stall = host.disk_jobs.next_bulk_delay = duration{0};
    host.disk_jobs.log_bytes_per_second = context_.net->uplink_of(i).bytes_per_second = 0;
    host.slow_down(duration{0});
    host.pause(false);
    host.clocks.set_wall_clock(0, 0);
    host.clocks.set_rate(1'000'000);
    start_node(i);
  }
}

duration nemesis::start_outage() {
  if (!has(fault::partition))
    return {};
  auto& random = stream(fault::partition);
  std::vector<std::pair<uint32_t, uint32_t>> links;
  for (uint32_t i = 0; i < hosts_.size(); ++i)
    for (uint32_t j = 0; j < hosts_.size(); ++j)
      if (i != j)
        links.emplace_back(i, j);
  auto length = random.of<seconds>({seconds{1}, seconds{3}, seconds{3}, seconds{30}});
  cut(links, length, random.below(2) == 0, "outage");
  return length;
}

void nemesis::lose(uint32_t node) {
  auto& host = *hosts_[node];
  context_.tracer.note("fault", context_.time.now(), "{} IS LOST", host.name());
  switch (stream(fault::kill).below(4)) {
    case 0:
      return host.stop(simulated_host::stop_mode::kill);
    case 1:
      return host.stop(simulated_host::stop_mode::power);
    case 2:
      return host.pause(true);
    default:
      return host.suspend();
  }
}

void nemesis::restart(const std::vector<uint32_t>& nodes) {
  auto& random = stream(fault::kill);
  context_.tracer.record(context_.time.now(), "ALL NODES STOP; {} will restart", nodes.size());
  // A sweep must lose whatever its error has left in the cache. It has thousands of runs, so each must be short.
  auto is_swept = context_.drawn.options.is_swept;
  for (auto* host : hosts_)
    if (host->runs())
      host->stop(is_swept ? simulated_host::stop_mode::power : simulated_host::stop_mode::kill);
  for (auto node : nodes)
    context_.time.after(random.around(random.of<milliseconds>({milliseconds{50}, milliseconds{is_swept ? 50 : 4000}})),
                        [this, node] { start_node(node); });
}

void nemesis::shut_down() {
  has_shut_down_ = true;
  for (auto* host : hosts_)
    host->stop(simulated_host::stop_mode::quiet);
}

void nemesis::start_all() {
  for (uint32_t i = 0; i < hosts_.size(); ++i)
    start_node(i);
}

// -- scheduling ---------------------------------------------------------------

/// Repeats an action at random intervals around `mean`, if the run has this kind of fault.
void nemesis::every(fault kind, duration mean, action callback) {
  if (has(kind) && !victims_.empty())
    schedule_next(kind, mean, std::make_shared<action>(std::move(callback)));
}

void nemesis::schedule_next(fault kind, duration mean, const std::shared_ptr<action>& callback) {
  context_.time.after(stream(kind).around(mean), [this, kind, mean, callback] {
    if (stopped_)
      return;
    ++faults_;
    (*callback)(stream(kind));
    schedule_next(kind, mean, callback);
  });
}

/// Schedules an action that is skipped if the faults have stopped by then.
void nemesis::later(duration pause, std::function<void()> callback) {
  context_.time.after(pause, [this, callback = std::move(callback)] {
    if (!stopped_)
      callback();
  });
}

// -- messages and links -------------------------------------------------------

void nemesis::start_message_faults() {
  auto nodes = static_cast<uint32_t>(hosts_.size());
  auto set = [&](fault kind, auto change) {
    if (!has(kind))
      return;
    auto& random = stream(kind);
    auto rate = static_cast<uint32_t>(random.of<int>({1'000, 10'000, 50'000, 150'000}));
    for (uint32_t i = 0; i < nodes; ++i)
      for (uint32_t j = 0; j < nodes; ++j)
        if (i != j && !(context_.drawn.spares(i) && context_.drawn.spares(j)))
          change(context_.net->between(i, j), rate, random);
  };
  set(fault::drop, [](auto& link, uint32_t rate, auto&) { link.drop_per_million = rate; });
  set(fault::duplicate, [](auto& link, uint32_t rate, auto&) { link.duplicate_per_million = rate; });
  set(fault::reorder, [](auto& link, uint32_t rate, auto& random) {
    link.reorder_per_million = rate;
    link.reorder_by = random.template of<milliseconds>({milliseconds{5}, milliseconds{100}, milliseconds{2000}});
  });
  every(fault::delay, seconds{3}, [this](auto& random) {
    auto from = random_victim(random), to = random_node(random);
    if (random.below(2) == 0)
      std::swap(from, to);
    auto extra = random.around(random.template of<milliseconds>({milliseconds{5}, milliseconds{50}, milliseconds{400}}));
    context_.tracer.note("fault", context_.time.now(), "{} -> {} IS SLOW by {} ms", hosts_[from]->name(), hosts_[to]->name(),
                         extra.count() / 1'000'000);
    context_.net->between(from, to).extra = extra;
    later(random.around(seconds{2}), [this, from, to] { context_.net->between(from, to).extra = duration{0}; });
  });
  if (has(fault::slow_client)) {
    auto& random = stream(fault::slow_client);
    for (auto i = nodes; i < participants_; ++i)
      if (random.below(3) == 0)
        for (uint32_t j = 0; j < nodes; ++j)
          for (auto* link : {&context_.net->between(i, j), &context_.net->between(j, i)})
            link->latency = random.between(milliseconds{10}, milliseconds{1500});
  }
}

void nemesis::start_link_faults() {
  every(fault::cut, seconds{5}, [this](auto& random) {
    auto a = random_victim(random);
    auto b = static_cast<uint32_t>(random.below(participants_)); // Clients too.
    if (a == b)
      return;
    if (random.below(4) == 0) {
      context_.tracer.record(context_.time.now(), "the connection of {} IS RESET", hosts_[a]->name());
      return context_.net->reset(a, b);
    }
    std::vector<std::pair<uint32_t, uint32_t>> links{{a, b}};
    if (random.below(2) == 0)
      links.emplace_back(b, a);
    auto length = random.around(random.template of<milliseconds>({milliseconds{300}, milliseconds{2000}, milliseconds{8000}}));
    cut(links, length, random.below(2) == 0, "cut");
  });
  every(fault::partition, seconds{10}, [this](auto& random) { partition(random); });
  every(fault::flap, seconds{8}, [this](auto& random) { flap(random); });
}

void nemesis::cut(const std::vector<std::pair<uint32_t, uint32_t>>& links, duration length, bool holds, const char* why) {
  for (auto [from, to] : links) {
    if (context_.tracer.on())
      context_.tracer.record(context_.time.now(), "{} -> {} IS CUT ({})",
                             from < hosts_.size() ? hosts_[from]->name() : "a client",
                             to < hosts_.size() ? hosts_[to]->name() : "a client", why);
    context_.net->cut(from, to, holds);
    cuts_.emplace_back(from, to);
  }
  later(length, [this, links] {
    for (auto link : links) {
      auto found = std::find(cuts_.begin(), cuts_.end(), link);
      if (found == cuts_.end())
        continue;
      cuts_.erase(found);
      context_.net->repair(link.first, link.second);
      if (context_.tracer.on())
        context_.tracer.record(context_.time.now(), "{} -> {} works again",
                               link.first < hosts_.size() ? hosts_[link.first]->name() : "a client",
                               link.second < hosts_.size() ? hosts_[link.second]->name() : "a client");
    }
  });
}

/// Splits the nodes into two groups. In half of the cases, one node stays connected to both.
void nemesis::partition(random_stream& random) {
  auto bridged = random.below(2) == 0;
  auto bridge = random_node(random);
  std::vector<bool> side;
  side.reserve(hosts_.size());
  for (size_t i = 0; i < hosts_.size(); ++i)
    side.push_back(random.below(2) == 0 || context_.drawn.spares(static_cast<uint32_t>(i)));
  std::vector<std::pair<uint32_t, uint32_t>> links;
  for (uint32_t i = 0; i < hosts_.size(); ++i)
    for (uint32_t j = 0; j < hosts_.size(); ++j)
      if (side[i] != side[j] && !(bridged && (i == bridge || j == bridge)))
        links.emplace_back(i, j);
  auto length = random.around(seconds{4});
  cut(links, length, random.below(2) == 0, bridged ? "partition with a bridge" : "partition");
}

void nemesis::flap(random_stream& random) {
  auto a = random_victim(random), b = random_node(random);
  if (a == b)
    return;
  duration when{0};
  for (auto times = random.between(5, 30); times > 0; --times) {
    auto length = random.around(milliseconds{100});
    later(when, [this, a, b, length] { cut({{a, b}, {b, a}}, length, true, "flapping"); });
    when += length + random.around(milliseconds{200});
  }
}

// -- processes and hosts ------------------------------------------------------

void nemesis::start_process_faults() {
  every(fault::kill, stream(fault::kill).of<seconds>({seconds{3}, seconds{10}, seconds{10}}), [this](auto& random) {
    auto node = worst_victim(random);
    if (random.below(4) == 0)
      return terminate(node, downtime(random));
    stop_node(node, simulated_host::stop_mode::kill, downtime(random));
  });
  every(fault::power, stream(fault::power).of<seconds>({seconds{4}, seconds{15}, seconds{15}}), [this](auto& random) {
    if (random.below(3) > 0)
      return power_cut(random, worst_victim(random));
    auto together = random.below(2) == 0; // Power returns to all hosts at once.
    auto time = downtime(random);
    for (auto victim : victims_)
      stop_node(victim, simulated_host::stop_mode::power, together ? time : downtime(random));
  });
  every(fault::pause, seconds{8}, [this](auto& random) {
    auto node = random_victim(random);
    if (!hosts_[node]->alive())
      return;
    auto is_whole_host = random.below(2) == 0;
    context_.tracer.record(context_.time.now(), "{} IS PAUSED{}", hosts_[node]->name(), is_whole_host ? " with its host" : "");
    if (is_whole_host)
      hosts_[node]->suspend();
    else
      hosts_[node]->pause(true);
    later(random.around(random.template of<milliseconds>({milliseconds{300}, milliseconds{2000}, milliseconds{5000}})),
          [this, node] {
            context_.tracer.record(context_.time.now(), "{} resumes", hosts_[node]->name());
            hosts_[node]->pause(false);
          });
  });
}

/// Returns a random victim, but prefers the active leader's node in half of the cases.
uint32_t nemesis::worst_victim(random_stream& random) const {
  auto node = random_victim(random);
  if (random.below(2) == 0)
    return node;
  for (auto victim : victims_)
    if (hosts_[victim]->inspect().leads())
      node = victim;
  return node;
}

duration nemesis::downtime(random_stream& random) {
  return random.around(random.of<milliseconds>({milliseconds{50}, milliseconds{500}, milliseconds{3000}}));
}

/// In half of the cases, the host's outgoing links fail shortly before the host does.
void nemesis::power_cut(random_stream& random, uint32_t node) {
  auto length = downtime(random);
  if (random.below(2) == 0)
    return stop_node(node, simulated_host::stop_mode::power, length);
  std::vector<std::pair<uint32_t, uint32_t>> links;
  for (uint32_t i = 0; i < hosts_.size(); ++i)
    if (i != node)
      links.emplace_back(node, i);
  auto before = random.around(milliseconds{50});
  cut(links, before + duration{1}, false, "power");
  later(before, [this, node, length] { stop_node(node, simulated_host::stop_mode::power, length); });
}

/// Stops a node for `length`, either immediately or during its next durable write.
void nemesis::stop_node(uint32_t node, simulated_host::stop_mode how, duration length) {
  auto& host = *hosts_[node];
  if (!host.runs())
    return;
  auto now = [this, node, how, length] {
    if (stopped_ || !hosts_[node]->runs())
      return;
    hosts_[node]->stop(how);
    later(length, [this, node] { start_node(node); });
  };
  if (stream(how == simulated_host::stop_mode::power ? fault::power : fault::kill).below(2) == 0)
    return now();
  host.disk_jobs.on_next_write = now;
  later(seconds{1}, [&host, now] {
    if (std::exchange(host.disk_jobs.on_next_write, nullptr))
      now(); // The node has not written for a second.
  });
}

/// Stops a node for `length` as SIGTERM does: its leader transfers its leadership first.
void nemesis::terminate(uint32_t node, duration length) {
  auto& host = *hosts_[node];
  if (host.alive())
    await_transfer(node, host.starts(), host.retire(), context_.time.now() + leader::max_leadership_transfer_time, length);
}

/// Continues after the faults have stopped, because a process whose leader has retired must not keep running.
void nemesis::await_transfer(uint32_t node, uint32_t start, const std::shared_ptr<const bool>& is_done, duration deadline,
                             duration length) {
  auto& host = *hosts_[node];
  if (!host.alive() || host.starts() != start)
    return; // Another fault has stopped the process.
  if (!*is_done && context_.time.now() < deadline)
    return context_.time.after(milliseconds{2}, [=, this] { await_transfer(node, start, is_done, deadline, length); });
  host.stop(simulated_host::stop_mode::clean);
  if (stopped_)
    start_node(node);
  else
    later(length, [this, node] { start_node(node); });
}

void nemesis::start_node(uint32_t node) {
  if (has_shut_down_ || hosts_[node]->runs() || hosts_[node]->has_left())
    return;
  if (!stopped_ && has(fault::stall) && !context_.drawn.spares(node) && stream(fault::stall).below(2) == 0)
    hosts_[node]->disk_jobs.next_bulk_delay = stream(fault::stall).around(seconds{2});
  if (has(fault::eviction) && stream(fault::eviction).below(2) == 0)
    evict(node, 1'000'000);
  remap_end_of_log(context_, *hosts_[node]);
  auto& random = stream(fault::power);
  if (!stopped_ && has(fault::power) && random.below(4) == 0)
    hosts_[node]->start(random.below(40));
  else
    hosts_[node]->start();
}

void nemesis::start_upgrades() {
  if (!has(fault::releases))
    return;
  upgrades_.emplace(context_, hosts_, static_cast<uint32_t>(participants_ - 1), [this](uint32_t node, orders_release release) {
    auto& host = *hosts_[node];
    if (host.runs())
      later(stream(fault::releases).around(milliseconds{200}), [this, node] { start_node(node); });
    host.stop(simulated_host::stop_mode::kill);
    context_.tracer.note("fault", context_.time.now(), "{} GETS THE {} RELEASE", host.name(),
                         release.is_later ? "LATER" : "EARLIER");
    host.installed = release;
  });
  every(fault::releases, stream(fault::releases).of<milliseconds>({milliseconds{400}, milliseconds{1500}}),
        [this](auto& random) { upgrades_->step(random); });
}

void nemesis::start_disk_faults() {
  for (auto victim : victims_) {
    hosts_[victim]->disk().behaviour().torn = has(fault::torn);
    if (has(fault::disk_error))
      hosts_[victim]->disk().behaviour().error_per_million =
        static_cast<uint32_t>(stream(fault::disk_error).of<int>({20, 100, 500}));
  }
  every(fault::lost_disk, seconds{10}, [this](auto& random) {
    auto node = random_victim(random);
    if (!can_lose_disk(node))
      return;
    hosts_[node]->stop(simulated_host::stop_mode::kill);
    hosts_[node]->lose_disk();
    later(downtime(random), [this, node] { start_node(node); });
  });
  every(fault::full, seconds{12}, [this](auto& random) { fill_disks(random); });
  every(fault::damage, stream(fault::damage).of<seconds>({seconds{1}, seconds{5}}), [this](auto& random) {
    auto node = random_victim(random);
    if (damage_any_file(context_, *hosts_[node], random) && random.below(3) == 0) // Most damage shows only at a start.
      stop_node(node, simulated_host::stop_mode::kill, downtime(random));
  });
  if (context_.checks->expected().traits().storage)
    every(fault::damage, seconds{3}, [this](auto& random) {
      auto node = random_victim(random);
      later(random.around(seconds{3}), [this, node, &random, earlier = hosts_[node]->disk().copy()] {
        if (harm_database(context_, *hosts_[node], earlier, random))
          later(downtime(random), [this, node] { start_node(node); });
      });
    });
  every(fault::stall, seconds{4}, [this](auto& random) {
    auto node = random_victim(random);
    auto stall = random.around(
      random.template of<milliseconds>({milliseconds{20}, milliseconds{200}, milliseconds{1500}, milliseconds{5000}}));
    context_.tracer.note("fault", context_.time.now(), "{}'s DISK IS SLOW: {} ms", hosts_[node]->name(),
                         stall.count() / 1'000'000);
    hosts_[node]->disk_jobs.stall = stall;
    later(random.around(seconds{2}), [this, node] { hosts_[node]->disk_jobs.stall = duration{0}; });
  });
}

/// Fills the disk of one victim or of all victims, completely or almost.
void nemesis::fill_disks(random_stream& random) {
  auto these = random.below(3) == 0 ? victims_ : std::vector<uint32_t>{random_victim(random)};
  auto length = random.around(random.of<milliseconds>({milliseconds{500}, milliseconds{4000}, milliseconds{15'000}}));
  for (auto node : these) {
    if (hosts_[node]->disk().is_filled())
      continue;
    auto left_bytes = random.of<uint64_t>({0, 0, 1000, 20'000, 100'000, 300'000});
    context_.tracer.note("fault", context_.time.now(), "{}'s DISK IS FULL: {} bytes are left", hosts_[node]->name(), left_bytes);
    hosts_[node]->disk().fill(left_bytes);
    later(length, [this, node] {
      context_.tracer.note("fault", context_.time.now(), "{}'s disk has free space again", hosts_[node]->name());
      hosts_[node]->disk().fill(std::nullopt);
    });
  }
}

/// Returns whether the node is the only acceptor, whose clock alone determines the cluster time.
bool nemesis::is_only_acceptor(uint32_t node) const {
  auto acceptors = context_.drawn.initial_config->nodes_with("acceptor");
  return acceptors.size() == 1 && acceptors.contains(context_.drawn.config->nodes[node].id);
}

/// Returns whether the cluster works without the node, and has recovered from the previous loss.
bool nemesis::can_lose_disk(uint32_t node) const {
  auto rest_has = [&](const char* role) {
    auto all = context_.drawn.config->nodes_with(role);
    return all.size() > (all.contains(context_.drawn.config->nodes[node].id) ? 1 : 0);
  };
  auto acceptors = context_.drawn.config->nodes_with("acceptor").size();
  return !latest_directory_ && acceptors >= 3 && rest_has("leader") && rest_has("replica")
         && (!hosts_[node]->has("gateway") || rest_has("gateway")) && is_settled();
}

void nemesis::start_host_faults() {
  every(fault::clock, seconds{30}, [this](auto& random) {
    for (auto* host : hosts_)
      host->clocks.set_wall_clock(0, 0);
    auto turn = ++clock_turns_; // Cancels a clock fault that is still scheduled.
    auto node = random_victim(random);
    if (is_only_acceptor(node))
      return;
    auto jump = random.template of<int64_t>({0, 50, 3'000, 9'000, 3'600'000});
    auto offset_us = random.between(-jump, jump) * 1000;
    auto drift = random.between(-20'000, 20'000);
    // Only one clock may be wrong at a time, so wait until the readings of the previous wrong clock have expired.
    later(seconds{turn == 1 ? 0 : 16}, [this, node, jump, offset_us, drift, turn] {
      if (turn != clock_turns_)
        return;
      context_.tracer.note("fault", context_.time.now(), "{}'s CLOCK JUMPS by up to {} ms", hosts_[node]->name(), jump);
      hosts_[node]->clocks.set_wall_clock(offset_us, drift);
    });
  });
  if (has(fault::drift))
    for (uint32_t i = 0; i < hosts_.size(); ++i)
      drift(i, stream(fault::drift));
  every(fault::drift, seconds{5}, [this](auto& random) { drift(random_node(random), random); });
  every(fault::slow_node, seconds{6}, [this](auto& random) {
    auto node = random_victim(random);
    auto cost = random.template of<std::chrono::microseconds>(
      {std::chrono::microseconds{100}, std::chrono::microseconds{1000}, std::chrono::microseconds{5000}});
    context_.tracer.note("fault", context_.time.now(), "{} IS SLOW", hosts_[node]->name());
    hosts_[node]->slow_down(cost);
    later(random.around(seconds{3}), [this, node] { hosts_[node]->slow_down(duration{0}); });
  });
}

/// Sets the rate of a lease clock, often to the configured bound. Such drift must be harmless, so spared nodes get it too.
/// `drift_beyond` produces the worst case, in which the active leader overestimates its lease.
void nemesis::drift(uint32_t node, random_stream& random) {
  constexpr int64_t true_rate = 1'000'000;
  auto max_drift = context_.drawn.config->options_of("leader").number("lease-clock-drift");
  auto rate = random.of<int64_t>(
    {true_rate + max_drift, true_rate - max_drift, true_rate, random.between(true_rate - max_drift, true_rate + max_drift)});
  context_.tracer.record(context_.time.now(), "{}'s LEASE CLOCK runs at {} millionths of the true rate", hosts_[node]->name(),
                         rate);
  hosts_[node]->clocks.set_rate(rate);
  for (auto* host : hosts_)
    if (auto beyond = int64_t{context_.drawn.options.drift_beyond}; beyond > 0)
      host->clocks.set_rate(host->inspect().leads() ? true_rate / beyond : true_rate * beyond);
}

} // namespace synod::simulation
