#include "synod/actors/leader/leader_role.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

namespace {

constexpr std::chrono::milliseconds min_lease{90}; // after subtracting drift; the leader renews only every tick

std::optional<std::string> check_leader_options(const cluster& config) {
  auto& own = config.options_of("leader");
  auto ping = own.duration("ping-interval"), smallest = own.duration("min-timeout"), largest = own.duration("max-timeout");
  if (smallest < 2 * ping)
    return fmt::format("min-timeout is {} ms, and ping-interval {} ms: leaders would time out between two pings; "
                       "set min-timeout to at least twice the ping-interval",
                       smallest.count(), ping.count());
  if (largest < smallest)
    return fmt::format("max-timeout is {} ms, shorter than min-timeout, which is {} ms", largest.count(), smallest.count());
  lease leased{{own.duration("lease"), own.number("lease-clock-drift")}};
  if (leased.enabled() && leased.held_for() < min_lease)
    return fmt::format(
      "lease is {} ms, of which only {} ms are usable with this lease-clock-drift; at least {} ms must be usable; "
      "increase lease, or set it to 0ms to disable leases",
      own.duration("lease").count(), std::chrono::duration_cast<std::chrono::milliseconds>(leased.held_for()).count(),
      min_lease.count());
  if (auto* node = config.find(config.preferred_leader()); !config.preferred_leader().empty() && (!node || !node->has("leader")))
    return fmt::format("preferred is '{}': expected the name of a node with the role leader", config.preferred_leader());
  return std::nullopt;
}

/// Returns the node whose leader starts the first election, or 0 if there is none.
node_id first_leader(const configuration& members, const std::string& preferred) {
  if (auto* named = members.find(preferred); named && named->has("leader"))
    return named->id;
  return members.leaders().empty() ? 0 : *members.leaders().begin();
}

} // namespace

leader::options leader_options(const role_context& context) {
  auto& config = *context.self.config;
  auto& own = context.options;
  auto members = context.self.config->members();
  return {
    .node = context.self.node,
    .first = first_leader(members.latest(), config.preferred_leader()) == context.self.node,
    .incarnation = context.self.incarnation,
    .members = members,
    .window = static_cast<uint64_t>(config.options_of("replica").number("window")),
    .peer_limit_bytes = own.bytes("peer-limit"),
    .times = config.times(),
    .clock_limit = own.duration("clock-limit"),
    .leasing = {own.duration("lease"), own.number("lease-clock-drift")},
    .awaits_acceptor = config.awaits_acceptor,
  };
}

role_definition leader_role() {
  using kind = option_spec::kind;
  return {
    "leader",
    "gets proposals decided",
    {{"ping-interval", kind::duration, "100ms", "interval of pings between leaders, and of a leader's heartbeats", 5, 10'000},
     {"min-timeout", kind::duration, "500ms",
      "election timeout: silence of the active leader before an election; a node is lost after twice that, but not before 2s", 20,
      60'000},
     {"max-timeout", kind::duration, "5s", "maximum of that timeout, which grows while leaders preempt each other", 100, 600'000},
     {"preferred", kind::text, "", "the node that leads whenever it is healthy and reaches all members; empty: any node"},
     {"clock-limit", kind::duration, "10s", "warn if a node's wall clock differs from the cluster time by more than this", 100},
     {"lease", kind::duration, "0ms", "duration of the leader's lease, which allows leased reads but delays failover; 0ms: off",
      0, 60'000},
     {"lease-clock-drift", kind::number, "10000",
      "maximum error of any node's clock rate that leases tolerate, in parts per million", 0, 500'000},
     {"peer-limit", kind::bytes, "16MiB", "", 64 << 10}},
    [](const role_context& context) -> caf::expected<caf::actor> {
      return caf::actor_cast<caf::actor>(
        context.environment->system().spawn<leader>(context.environment, leader_options(context)));
    },
    check_leader_options,
    {},
    true};
}

} // namespace synod
