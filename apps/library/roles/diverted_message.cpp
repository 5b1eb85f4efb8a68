#include "synod/apps/library/roles/diverted_message.hpp"

namespace synod {

diverted_message diverted_message::of(caf::message content, bool is_outgoing) {
  using namespace schema;
  auto with = [&](paxos_message::kind what, node_id from) { return diverted_message{content, what, is_outgoing, from}; };
  if (content.match_elements<message<P2b>>())
    return with(paxos_message::p2b, content.get_as<message<P2b>>(0)->getAcceptor());
  if (content.match_elements<message<P1b>>())
    return with(paxos_message::p1b, content.get_as<message<P1b>>(0)->getAcceptor());
  if (content.match_elements<message<P1a>>())
    return with(paxos_message::p1a, content.get_as<message<P1a>>(0)->getBallot().getLeader());
  auto& pvalue = content.get_as<message<Pvalue>>(1);
  if (content.match_element<propose_atom>(0))
    return with(paxos_message::propose, pvalue->getProposer());
  return with(content.match_element<p2a_atom>(0) ? paxos_message::p2a : paxos_message::decision, pvalue->getBallot().getLeader());
}

bool held_messages::has_space_for(const diverted_message& next) const {
  std::lock_guard guard{mutex_};
  return count_ < basic_interceptor::max_held_messages
         && (bytes_ <= basic_interceptor::max_held_bytes || uses_.contains(&next.payload()));
}

paxos_message held_messages::hold(diverted_message next) {
  next.holder = shared_from_this();
  {
    std::lock_guard guard{mutex_};
    ++count_;
    if (++uses_[&next.payload()] == 1)
      bytes_ += next.payload().size_bytes();
  }
  auto destroy = [](const diverted_message* last) {
    last->holder->release(last->payload());
    delete last;
  };
  return paxos_message{std::shared_ptr<const diverted_message>{new diverted_message{std::move(next)}, destroy}};
}

void held_messages::release(const block& payload) {
  std::lock_guard guard{mutex_};
  --count_;
  if (--uses_[&payload] > 0)
    return;
  uses_.erase(&payload);
  bytes_ -= payload.size_bytes();
}

} // namespace synod
