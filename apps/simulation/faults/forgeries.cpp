#include "synod/apps/simulation/faults/forgeries.hpp"

#include "synod/apps/library/roles/diverted_message.hpp"

namespace synod::simulation {

namespace {

diverted_message forgery_of(const paxos_message& original, const std::string& function, bool has_right_kind,
                            const char* expected) {
  auto forged = original.content();
  if (!forged.holder->allows_forgeries)
    throw std::logic_error{function + " works only in the simulator, because a forged message can lose data"};
  if (!has_right_kind)
    throw std::logic_error{fmt::format("{} needs {}, found a {} from {}", function, expected, to_string(forged.what),
                                       forged.is_outgoing ? "on_send" : "on_receive")};
  forged.is_forged = true;
  return forged;
}

template <class Schema>
message<Schema> edited_copy(const message<Schema>& original, auto edit) {
  builder<Schema> copy{original.size_bytes() + 64};
  copy.setRoot(*original);
  edit(copy.template getRoot<Schema>());
  return copy.finish();
}

} // namespace

paxos_message without_pvalues(const paxos_message& p1b) {
  auto forged = forgery_of(p1b, "without_pvalues", p1b.what() == paxos_message::p1b, "a p1b");
  if (p1b.slots().empty())
    return p1b;
  forged.content =
    caf::make_message(edited_copy(forged.content.get_as<message<schema::P1b>>(0), [](auto reply) { reply.initPvalues(0); }));
  return forged.holder->hold(forged);
}

paxos_message vote_for(const paxos_message& p2a) {
  auto forged =
    forgery_of(p2a, "vote_for", p2a.what() == paxos_message::p2a && !p2a.content().is_outgoing, "a p2a from on_receive");
  builder<schema::P2b> reply;
  reply->setAcceptor(forged.to);
  write(forged.under(), reply->initBallot());
  reply->setAckOffset(forged.ack_offset());
  reply->initSlots(1).set(0, forged.pvalue()->getSlot());
  forged.content = caf::make_message(reply.finish());
  forged.what = paxos_message::p2b;
  forged.is_outgoing = true;
  std::swap(forged.from, forged.to);
  std::swap(forged.sender, forged.receiver);
  forged.cause = step_observer::cause_now();
  return forged.holder->hold(forged);
}

paxos_message with_ballot(const paxos_message& original, const ballot& under) {
  auto forged = forgery_of(original, "with_ballot", true, "");
  forged.content = forged.with_payload([&](auto& payload) {
    auto copy = edited_copy(payload, [&](auto root) { write(under, root.initBallot()); });
    return forged.has_value() ? caf::make_message(forged.content.get_as<caf::atom_value>(0), copy, forged.ack_offset())
                              : caf::make_message(copy);
  });
  return forged.holder->hold(forged);
}

} // namespace synod::simulation
