// The part of a scripted cluster that follows a viewer instead of the script.
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

namespace {

constexpr std::chrono::seconds time_after_intervention{5};
constexpr std::chrono::seconds max_time_before_intervention{30}; // The event may be missing in this run.
constexpr std::chrono::minutes max_time_with_interventions{10};
constexpr std::chrono::milliseconds slow_disk_delay{200};
constexpr std::string_view end_event = "end.1"; // The run without the next action ends there.

} // namespace

/// Returns the first action that has not taken effect, or null.
const intervention* scripted_cluster::next_intervention() const {
  auto& all = world_.drawn.options.interventions;
  return actions_ < all.size() ? &all[actions_] : nullptr;
}

void scripted_cluster::plan_loss() {
  if (auto* next = next_intervention(); next && next->what == intervention::kind::drop)
    world_.tracer.recorder->lose(next->event, [this] { start_branch(); });
}

/// A drop is never due, because the recorder applies it.
bool scripted_cluster::is_due() const {
  auto* next = next_intervention();
  return next && next->what != intervention::kind::drop && world_.tracer.recorder->has_happened(next->event);
}

bool scripted_cluster::is_taken_over() const {
  return intervened_at_ || is_due();
}

void scripted_cluster::end_if_taken_over() const {
  if (is_in_script_ && is_taken_over())
    throw script_ended{};
}

void scripted_cluster::start_branch() {
  intervened_at_ = now();
  world_.tracer.recorder->on_action(++actions_);
  plan_loss();
}

/// Runs after the script has ended. The checks of the invariants continue.
void scripted_cluster::follow_interventions() {
  if (is_taken_over()) // The web UI does not show clones, and a clone may replace a node that the viewer stops.
    for (auto& copy : world_.clones)
      copy->stop(simulated_host::stop_mode::kill);
  auto run_to_end = [this] {
    if (intervened_at_)
      world_.run_until(*intervened_at_ + time_after_intervention, [] { return false; });
  };
  auto time_limit = now() + max_time_with_interventions;
  while (auto* next = next_intervention()) {
    auto is_dropped = [this, before = actions_] { return actions_ > before; };
    if (next->event == end_event)
      run_to_end();
    else
      world_.run_until(std::clamp(time_limit, now(), now() + max_time_before_intervention),
                       [&] { return is_dropped() || is_due(); });
    if (world_.checks->broken())
      return;
    if (is_dropped())
      continue;
    if (next->event != end_event && !is_due()) {
      world_.tracer.note("failure", now(), "the event before action {} does not happen in this run, so the actions end here",
                         actions_ + 1);
      break;
    }
    start_branch();
    apply(*next);
  }
  run_to_end();
  world_.tracer.note("end", now(), "THE RUN ENDS");
}

/// Ignores an action that makes no sense in the present state, because addresses come from outside.
void scripted_cluster::apply(const intervention& next) {
  using kind = intervention::kind;
  auto& target = host(next.node);
  auto other = next.other;
  if (target.is_idle())
    return;
  switch (next.what) {
    case kind::send:
      return target.has("gateway") ? static_cast<void>(send(next.node, next.command)) : void();
    case kind::kill:
      return kill(next.node);
    case kind::power:
      return cut_power(next.node);
    case kind::start:
      return target.runs() ? void() : start(next.node);
    case kind::freeze:
    case kind::resume:
      return target.alive() ? target.pause(next.what == kind::freeze) : void();
    case kind::cut:
      return other != next.node && world_.net->passes(next.node, other) ? cut(next.node, other) : void();
    case kind::repair:
      return repair(next.node, other);
    case kind::slow:
    case kind::fast:
      return target.slow_down_disk(next.what == kind::slow ? slow_disk_delay : duration{0});
    case kind::drop:
    case kind::wait:
      return;
  }
}

} // namespace synod::simulation
