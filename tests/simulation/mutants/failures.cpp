// Mutants of the agreement to fail an operation in place. tests/model/failing.pml has the same bugs.
#include "simulation/mutants.hpp"

#include "synod/actors/replica/replica_role.hpp"
#include "synod/apps/simulation/faults/rewriting.hpp"

namespace synod::test {

namespace failure_mutants {

using simulation::part;
using report = schema::OperationReport;
using found_files = frontier_files::contents;

/// `Change` alters what the replica has found at its start.
template <void (*Change)(found_files&), class Replica = replica>
role_definition at_start() {
  auto role = replica_role();
  role.spawn = [](const role_context& context) -> caf::expected<caf::actor> {
    auto options = replica_options(context);
    auto before = recover_replica(*context.environment, options);
    if (!before)
      return before.error();
    Change(before->frontier);
    if (auto& page = before->frontier.page)
      operation_tracker::fill(*page, options.node, before->frontier.note);
    return caf::actor_cast<caf::actor>(
      context.environment->system().spawn<Replica>(context.environment, std::move(*before), options));
  };
  return role;
}

void unchanged(found_files&) {}

void assumes_frontier(found_files& found) {
  found.note.frontier = found.note.frontier.value_or(operation_id{1});
}

void starts_frontier_at_one(found_files& found) {
  if (!found.note.interrupted)
    found.note.frontier = operation_id{1};
}

void keeps_note(found_files& found) {
  found.has_stored_note = false;
}

/// The process writes its notes, but not to the page of its token.
role_definition keeps_token() {
  auto role = replica_role();
  role.spawn = [](const role_context& context) -> caf::expected<caf::actor> {
    auto& host = *context.environment;
    auto options = replica_options(context);
    auto written = frontier_files::read_note(host.files(), host.data_directory(), options.node);
    auto before = recover_replica(host, options);
    if (!before)
      return before.error();
    before->frontier.page = nullptr;
    if (written.interrupted)
      before->frontier.note = written;
    return caf::actor_cast<caf::actor>(host.system().spawn<replica>(context.environment, std::move(*before), options));
  };
  return role;
}

void counts_first_death(found_files& found) {
  if (auto& earlier = found.note.interrupted)
    earlier = {earlier->operation, earlier->cause, std::max(earlier->attempts, 1u)};
}

void notes_position(found_files& found) {
  if (found.note.frontier && found.note.interrupted)
    found.note.frontier = found.note.interrupted->operation;
}

/// Drops the abstentions with a known outcome, or the others.
template <bool IsResolved>
void drops_abstentions(found_files& found) {
  auto stored = found.abstained.to_message(0);
  found.abstained = {};
  for (auto entry : stored->getEntries())
    if ((entry.getOutcome() != abstentions::outcome::UNKNOWN) != IsResolved)
      found.abstained.set({operation_id::of(entry), entry.getCause()}, entry.getOutcome());
}

/// `Change` alters each report that the replica receives.
template <void (*Change)(const replica&, report::Builder)>
struct of_reports {
  std::optional<caf::message> operator()(replica& self, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* received = part<message<report>>(content);
    if (!received)
      return content;
    builder<report> changed;
    changed.setRoot(**received);
    Change(self, changed.getRoot<report>());
    return caf::make_message(changed.finish());
  }
};

template <void (*Change)(const replica&, report::Builder)>
role_definition misreading() {
  return at_start<unchanged, simulation::rewriting<replica, of_reports<Change>>>();
}

void overrules_one(const replica&, report::Builder to) {
  if (to.getStage() == report::Stage::STUCK)
    to.setStage(report::Stage::ABSTAINED);
}

void runs_as_outsider(const replica& self, report::Builder to) {
  auto& members = self.performed().members();
  if (!members.empty() && !members.for_slot(self.slot_out()).replicas().contains(self.parts().limits.node))
    operation_id{UINT64_MAX}.write(to.getPosition());
}

void ignores_failures(const replica&, report::Builder to) {
  to.initFailures(0);
}

void ignores_later_failures(const replica& self, report::Builder to) {
  if (slot_failures::of(to.getFailures().asReader()).slot() > self.slot_out())
    to.initFailures(0);
}

/// After a minute with an open abstention, the replica acts as if a peer had performed the operation.
struct withdraws_abstention {
  std::optional<caf::message> operator()(replica& self, const caf::message& content, const caf::strong_actor_ptr&) {
    auto found = self.parts().failures.standstill();
    auto now = self.clock().now();
    if (!found || found->ends_at) {
      since = now;
    } else if (now - since > std::chrono::minutes{1} && content.match_elements<tick_atom>()) {
      builder<report> past;
      operation_id{UINT64_MAX}.write(past->initPosition());
      const_cast<failure_service&>(self.parts().failures).on_report(past->asReader());
    }
    return content;
  }

  caf::actor_clock::time_point since;
};

mutant in_scenario(const char* name, const char* what, role_definition (*role)(), const char* scenario) {
  return {name, what, "one outcome", role, nullptr, nullptr, scenario};
}

} // namespace failure_mutants

std::vector<mutant> wrong_failures() {
  using namespace failure_mutants;
  return {
    {"majority-fails-command", "the abstentions of all replicas but one fail a command", "one outcome", misreading<overrules_one>,
     "interrupt"},
    {"abstains-without-frontier", "a replica abstains without knowing its frontier", "one outcome", at_start<assumes_frontier>,
     "interrupt"},
    in_scenario("keeps-note", "a replica's note stays while later commands run", at_start<keeps_note>, "killed-after-note"),
    in_scenario("keeps-token", "the token names a page that the process does not use", keeps_token, "killed-after-command"),
    {"counts-first-death", "a single kill counts as an interruption", "scenario", at_start<counts_first_death>, nullptr, nullptr,
     "all-killed-during-command"},
    in_scenario("notes-replay", "a replica's note has the position of a replay", at_start<notes_position>,
                "stopped-after-command"),
    {"restored-frontier-is-one", "a restored replica believes that no replica has performed its log", "scenario",
     at_start<starts_frontier_at_one>, nullptr, nullptr, "restored-write-never-fails"},
    in_scenario("forgets-abstention", "a restart loses an abstention", at_start<drops_abstentions<false>>, "abstention-survives"),
    in_scenario("withdraws-abstention", "an abstention ends after a timeout",
                at_start<unchanged, simulation::rewriting<replica, withdraws_abstention>>, "abstention-survives"),
    {"drops-abstention-early", "a replica drops an abstention before a snapshot is past it", "one outcome",
     at_start<drops_abstentions<true>>, "interrupt,kill"},
    in_scenario("joiner-runs-first", "a new node performs a command before any member", misreading<runs_as_outsider>,
                "joiner-follows"),
    in_scenario("past-means-performed", "a following replica performs each command that a peer is past",
                misreading<ignores_failures>, "joiner-follows"),
    in_scenario("later-means-performed", "a following replica performs a command whose outcome a later failure hides",
                misreading<ignores_later_failures>, "joiner-misses-two-failures"),
  };
}

} // namespace synod::test
