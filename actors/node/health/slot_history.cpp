#include "synod/actors/node/health/slot_history.hpp"

#include "synod/actors/role/descriptions/recent_slots.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace {

constexpr auto remembered_slots = recent_slots<int>::max_entries;

schema::SlotFacts::Reader slot_of(const node_report& from, const char* role) {
  return from.status_of(role).getSlot();
}

/// Returns the ballot of any decision that a leader or a replica reports. If the slot was decided under several ballots, all of
/// them have the same value (C2).
std::optional<ballot> deciding_ballot(const std::vector<node_report>& reports) {
  for (auto* role : {"leader", "replica"})
    for (auto& report : reports)
      if (auto facts = slot_of(report, role); facts.getLeader().getDecidedAt() != 0 || facts.getReplica().getPerformedAt() != 0)
        return ballot_of(facts.getBallot());
  return std::nullopt;
}

/// Returns why an acceptor's report is incomplete, or `nullopt` if it is complete.
std::optional<std::string> unknown_of_acceptor(schema::SlotFacts::Reader facts, const std::vector<node_report>& reports) {
  using vote_state = schema::SlotFacts::Vote;
  auto acceptor = facts.getAcceptor();
  if (acceptor.getVote() == vote_state::TRUNCATED)
    return fmt::format(
      "has truncated the slot (its first kept slot is {}), because f+1 replicas store the result durably; it no longer has "
      "the value{}",
      acceptor.getFirstKept(), acceptor.hasLastBallot() ? "" : " or the time of its vote");
  if (acceptor.getVote() == vote_state::NONE)
    return "has accepted no pvalue for the slot";
  if (acceptor.getVote() == vote_state::NOT_DURABLE)
    return "has accepted a pvalue that is not durable yet";
  if (!acceptor.hasLastBallot())
    return fmt::format("has a vote under {} in its log; it keeps times only for the last {} slots since its start",
                       ballot_in(reports, ballot_of(facts.getBallot())), remembered_slots);
  return std::nullopt;
}

/// Returns why a replica's report is incomplete, or `nullopt` if it is complete.
std::optional<std::string> unknown_of_replica(schema::SlotFacts::Replica::Reader replica, uint64_t slot) {
  if (slot >= replica.getSlotOut())
    return fmt::format("has not performed the slot: its slot_out is {}", replica.getSlotOut());
  if (replica.getPerformedAt() == 0)
    return fmt::format(
      "has performed the slot or loaded a later snapshot; it keeps times only for the last {} slots since its start",
      remembered_slots);
  if (replica.getReceivedAt() == 0)
    return "did not receive the decision from a leader; it learned the value from acceptors";
  return std::nullopt;
}

} // namespace

std::optional<chosen_value> chosen_in(const std::vector<node_report>& reports) {
  auto under = deciding_ballot(reports);
  if (!under)
    return std::nullopt;
  // Only acceptors know the commands, but under another ballot they may have accepted another value.
  for (auto& report : reports)
    if (auto facts = slot_of(report, "acceptor"); facts.hasValue() && ballot_of(facts.getBallot()) == *under)
      return chosen_value{*under, facts.getProposer(), facts.getValue()};
  for (auto& report : reports)
    if (auto facts = slot_of(report, "replica"); facts.hasValue())
      return chosen_value{*under, facts.getProposer(), facts.getValue()};
  return chosen_value{*under};
}

std::string proposer_name(node_id id, const std::vector<node_report>& reports) {
  for (auto& report : reports)
    if (report.node.id == id)
      return report.node.name;
  return id == 0 ? "unknown" : fmt::format("id {}", id);
}

std::vector<slot_moment> moments_of(const std::vector<node_report>& reports) {
  std::vector<slot_moment> all;
  for (auto& report : reports) {
    auto add = [&](const char* role, int64_t ms, std::string text) {
      if (ms != 0)
        all.push_back({ms, report.node.name, role, std::move(text)});
    };
    auto proposal = slot_of(report, "leader");
    add("leader", proposal.getLeader().getProposedAt(),
        fmt::format("starts a commander under {}, for the proposal of {}", ballot_in(reports, ballot_of(proposal.getBallot())),
                    proposer_name(proposal.getProposer(), reports)));
    add("leader", proposal.getLeader().getDecidedAt(), "decided: a quorum has accepted");
    auto acceptor = slot_of(report, "acceptor").getAcceptor();
    add("acceptor", acceptor.getAcceptedAt(), "accepts under " + ballot_in(reports, ballot_of(acceptor.getLastBallot())));
    add("acceptor", acceptor.getDurableAt(), "vote is durable, sends p2b");
    auto replica = slot_of(report, "replica").getReplica();
    add("replica", replica.getReceivedAt(), "receives the decision");
    add("replica", replica.getPerformedAt(), "performs the commands");
  }
  std::stable_sort(all.begin(), all.end(), [](auto& a, auto& b) { return a.ms < b.ms; });
  return all;
}

std::vector<std::string> unknown_in(uint64_t slot, const std::vector<node_report>& reports) {
  std::vector<std::string> all;
  auto say = [&](const node_report& of, const char* role, const std::optional<std::string>& text) {
    if (text)
      all.push_back(fmt::format("The {} of node {} {}.", role, of.node.name, *text));
  };
  auto led = false;
  for (auto& report : reports) {
    if (!report.status) {
      all.push_back(
        fmt::format("Node {} at {} is unreachable: {}.", report.node.name, to_string(report.node.address), report.problem));
      continue;
    }
    led |= slot_of(report, "leader").hasBallot();
    if (report.answers("acceptor"))
      say(report, "acceptor", unknown_of_acceptor(slot_of(report, "acceptor"), reports));
    if (report.answers("replica"))
      say(report, "replica", unknown_of_replica(slot_of(report, "replica").getReplica(), slot));
  }
  if (!led)
    all.push_back(fmt::format("No leader has a record of the slot; a leader records its last {} proposals since its start.",
                              remembered_slots));
  if (auto chosen = chosen_in(reports); chosen && !chosen->has_commands())
    all.push_back("The commands are unknown, because no acceptor reported the decided value.");
  return all;
}

} // namespace synod
