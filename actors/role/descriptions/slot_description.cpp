#include "synod/actors/role/descriptions/slot_description.hpp"

#include "synod/actors/role/descriptions/message_description.hpp"

namespace synod {

void describe_value(const message<schema::Pvalue>& pvalue, schema::SlotFacts::Builder to) {
  to.setProposer(pvalue->getProposer());
  auto value = to.initValue();
  value.setRequests(pvalue->getValue().getRequests().size());
  value.setBytes(pvalue.size_bytes());
  value.setCommands(commands_of(pvalue->getValue()));
}

message<schema::RoleStatus> slot_status(const char* role, schema::SlotFacts::Reader facts) {
  constexpr std::array votes{"unknown", "nothing accepted", "accepted, not durable yet", "accepted", "truncated"};
  status_entries all;
  auto add_known = [&all](const char* name, quantity value) {
    if (value.number != 0)
      all.gauge(name, value, {});
  };
  auto acceptor = facts.getAcceptor();
  if (acceptor.hasLastBallot())
    all.text("last ballot", to_string(ballot_of(acceptor.getLastBallot())), {})
      .gauge("accepted at ms", acceptor.getAcceptedAt(), {});
  add_known("durable at ms", acceptor.getDurableAt());
  if (acceptor.getVote() != schema::SlotFacts::Vote::UNKNOWN)
    all.gauge("first kept slot", acceptor.getFirstKept(), {})
      .text("state", votes.at(static_cast<size_t>(acceptor.getVote())), {});
  add_known("decision received at ms", facts.getReplica().getReceivedAt());
  add_known("performed at ms", facts.getReplica().getPerformedAt());
  if (facts.hasBallot())
    all.text("ballot", to_string(ballot_of(facts.getBallot())), {});
  if (facts.hasValue() || facts.getLeader().getProposedAt() != 0)
    all.gauge("proposer", facts.getProposer(), {});
  if (facts.hasValue())
    all.gauge("requests", facts.getValue().getRequests(), {}).gauge("bytes", facts.getValue().getBytes(), {});
  if (facts.getValue().hasCommands())
    all.text("commands", facts.getValue().getCommands().cStr(), {});
  add_known("proposed at ms", facts.getLeader().getProposedAt());
  add_known("decided at ms", facts.getLeader().getDecidedAt());
  add_known("slot_out", facts.getReplica().getSlotOut());
  builder<schema::RoleStatus> status{1024};
  all.write(role, *status);
  status->setSlot(facts);
  return status.finish();
}

} // namespace synod
