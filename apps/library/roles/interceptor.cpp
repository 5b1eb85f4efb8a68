#include "synod/apps/library/roles/interceptor.hpp"

#include "synod/apps/library/roles/role_runtime.hpp"

#include <spdlog/fmt/ranges.h>

namespace synod {

paxos_message::kind paxos_message::what() const {
  return content_->what;
}

node_id paxos_message::from() const {
  return content_->from;
}

node_id paxos_message::to() const {
  return content_->to;
}

ballot paxos_message::under() const {
  return content_->under();
}

size_t paxos_message::bytes() const {
  return content_->payload().size_bytes();
}

std::vector<uint64_t> paxos_message::slots() const {
  std::vector<uint64_t> all;
  if (content_->has_value())
    all.push_back(content_->pvalue()->getSlot());
  if (what() == p2b)
    for (auto slot : content_->content.get_as<message<schema::P2b>>(0)->getSlots())
      all.push_back(slot);
  if (what() == p1b)
    for (auto encoded : content_->content.get_as<message<schema::P1b>>(0)->getPvalues())
      if (auto pvalue = message<schema::Pvalue>::from(words_of(encoded)))
        all.push_back((*pvalue)->getSlot());
  return all;
}

decision paxos_message::value() const {
  if (!content_->has_value())
    throw std::logic_error{"value() needs a propose, a p2a or a decision, found a " + to_string(what())};
  return decision_of(*content_->pvalue());
}

std::string to_string(paxos_message::kind what) {
  constexpr const char* names[]{"propose", "p1a", "p1b", "p2a", "p2b", "decision"};
  return what < std::size(names) ? names[what] : "unknown";
}

std::string to_string(const paxos_message& message) {
  return fmt::format("{}: from={} to={} ballot={} slots={} bytes={}", to_string(message.what()), message.from(), message.to(),
                     to_string(message.under()), fmt::join(message.slots(), ","), message.bytes());
}

basic_interceptor::basic_interceptor(basic_role& self)
  : interception_{role_runtime::of(self).intercept([this](const paxos_message& next) {
      if (!next.content().is_outgoing)
        on_receive(next);
      else if (next.content().hops > 0)
        on_relay(next);
      else
        on_send(next);
    })} {}

void basic_interceptor::pass(const paxos_message& message) {
  interception_.pass(message.content());
}

void basic_interceptor::pass_through(node_id relay, const paxos_message& message) {
  interception_.pass_through(relay, message.content());
}

std::vector<node_id> basic_interceptor::relays() const {
  return interception_.relays();
}

} // namespace synod
