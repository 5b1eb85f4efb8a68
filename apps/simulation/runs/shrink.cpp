#include "synod/apps/simulation/runs/shrink.hpp"

#include "synod/apps/simulation/scenarios/scenario.hpp"

namespace synod::simulation {

run_options shrink(const run_options& failing, const outcome& first, const registry& known) {
  auto best = failing;
  auto fails = [&](const run_options& candidate) {
    auto next = run_in_child(candidate, known); // Another failure could have another cause, or hide the first one.
    return next.what == first.what && std::string_view{next.invariant} == first.invariant;
  };
  auto try_with = [&](auto change) {
    auto candidate = best;
    change(candidate);
    if (fails(candidate))
      best = candidate;
  };
  if (first.what == outcome::kind::broken) {
    // Use the failed run's faults and clients instead of drawing them, and drop the time after the violation.
    try_with([&](auto& options) {
      options.faults = fault_set{first.faults};
      options.draws_faults = false;
      options.clients = first.clients;
    });
    auto seconds = std::chrono::seconds{first.numbers.virtual_ms / 1000 + 1};
    if (seconds < best.virtual_time)
      try_with([&](auto& options) { options.virtual_time = seconds; });
    if (first.acceptors > 3)
      try_with([&](auto& options) { options.nodes = 3; });
  }
  for (size_t i = 0; i < fault_count; ++i)
    if (best.faults.test(i))
      try_with([&](auto& options) { options.faults.reset(i); });
  for (unsigned clients : {1u, 2u, 3u, 5u, 8u})
    if (clients < best.clients.value_or(13))
      try_with([&](auto& options) { options.clients = clients; });
  return best;
}

std::string command_line(const run_options& options) {
  if (options.story)
    return fmt::format("{} --scenario={} --seed={}", options.program, options.story->name, options.seed);
  auto text = fmt::format("{} --seed={} --faults={} --virtual-seconds={}", options.program, options.seed, faults_text(options),
                          options.virtual_time.count());
  if (options.clients)
    text += fmt::format(" --clients={}", *options.clients);
  if (options.always_has_data_types)
    text += " --data-types";
  if (options.nodes)
    text += fmt::format(" --nodes={}", *options.nodes);
  if (options.is_swept)
    text += options.failing ? " --fail=" + options.failing->text() : " --sweep";
  return text;
}

} // namespace synod::simulation
