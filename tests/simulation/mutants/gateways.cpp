// Mutants of the gateway.
#include "simulation/mutants.hpp"

#include "synod/apps/simulation/checks/history.hpp"
#include "synod/apps/simulation/faults/rewriting.hpp"
#include "synod/apps/store/gateway/gateway.hpp"
#include "synod/apps/store/gateway/gateway_role.hpp"

#include <map>

namespace synod::test {

using simulation::part;
using simulation::rewriting;

namespace {

/// A gateway whose messages a filter alters.
template <class Filter>
role_definition gateway_variant() {
  auto role = gateway_role();
  role.spawn = [](const role_context& context) { return spawn_gateway<rewriting<gateway, Filter>>(context); };
  return role;
}

/// Swaps the first two replies of a message.
struct mixes_replies_up {
  std::optional<caf::message> operator()(gateway&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* responses = part<message<schema::CommandReplies>>(content);
    if (!responses || (*responses)->getReplyCount() < 2)
      return content;
    builder<schema::CommandReplies> mixed{(*responses).size_bytes()};
    mixed->setSession((*responses)->getSession());
    mixed->setFirstCid((*responses)->getFirstCid());
    mixed->setReplyCount((*responses)->getReplyCount());
    mixed->setAckOffset((*responses)->getAckOffset());
    auto from = (*responses)->getReplies();
    auto replies = mixed->initReplies(from.size());
    for (unsigned i = 0; i < from.size(); ++i)
      replies.setWithCaveats(i, from[i < 2 ? 1 - i : i]);
    return caf::make_message(mixed.finish());
  }
};

/// Answers OK to all pending commands up to one that the replica has refused.
struct takes_refused_for_performed {
  std::optional<caf::message> operator()(gateway&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* replies = part<message<schema::CommandReplies>>(content);
    if (!replies)
      return content;
    auto& first_waiting = first_waiting_[(*replies)->getSession()];
    auto end = (*replies)->getFirstCid() + ((*replies)->getRefused() ? 1 : (*replies)->getReplyCount());
    auto first = std::exchange(first_waiting, std::max(first_waiting, end));
    if (!(*replies)->getRefused() || first >= end)
      return content;
    builder<schema::CommandReplies> performed;
    performed->setSession((*replies)->getSession());
    performed->setFirstCid(first);
    performed->setReplyCount(static_cast<uint32_t>(end - first));
    for (auto each : performed->initReplies(performed->getReplyCount()))
      each.setStatus("OK");
    return caf::make_message(performed.finish());
  }

  std::map<uint64_t, uint64_t> first_waiting_; // session to cid; 0: no reply has come yet
};

/// Answers each read of a string with the reply to the previous one. The gateway's own reads stay correct, so that it keeps
/// serving.
struct answers_with_earlier_reads {
  std::optional<caf::message> operator()(gateway&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* replies = part<message<schema::QueryReplies>>(content);
    if (!replies || (*replies)->getReplyCount() != 1 || !(*replies)->getReplies()[0].isBulk())
      return content;
    auto before = std::exchange(earlier_, *replies);
    if (!before)
      return content;
    builder<schema::QueryReplies> stale{before.size_bytes()};
    stale->setNumber((*replies)->getNumber());
    stale->setFirst((*replies)->getFirst());
    stale->setReplyCount((*replies)->getReplyCount());
    stale->setAckOffset((*replies)->getAckOffset());
    stale->setReplies(before->getReplies());
    return caf::make_message(stale.finish());
  }

  message<schema::QueryReplies> earlier_;
};

/// Takes each fifth element that a blocking command has popped for no result, so the gateway pops again.
struct pops_again {
  std::optional<caf::message> operator()(gateway&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* replies = part<message<schema::CommandReplies>>(content);
    if (!replies || (*replies)->getReplyCount() != 1
        || !simulation::reply_text((*replies)->getReplies()[0]).contains("[\"queue\"") || ++pops_ % 5 != 0)
      return content;
    builder<schema::CommandReplies> empty;
    empty->setSession((*replies)->getSession());
    empty->setFirstCid((*replies)->getFirstCid());
    empty->setReplyCount(1);
    empty->setAckOffset((*replies)->getAckOffset());
    empty->initReplies(1)[0].setNoArray();
    return caf::make_message(empty.finish());
  }

  unsigned pops_ = 0;
};

/// Removes the notifications that start with this letter from each `Every`th page.
template <char Kind, unsigned Every>
struct misses_notifications {
  std::optional<caf::message> operator()(gateway&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* page = part<message<schema::Notifications>>(content);
    if (!page || ++pages_ % Every != 0)
      return content;
    std::string kept;
    for (auto rest = view((*page)->getPacked()); auto next = packed_notification::take_from(rest);)
      if (!next->content.starts_with(Kind))
        next->append_to(kept);
    builder<schema::Notifications> fewer;
    fewer->setNumber((*page)->getNumber());
    fewer->setNext((*page)->getNext());
    fewer->setOutcome((*page)->getOutcome());
    fewer->setPacked(as_data(kept));
    return caf::make_message(fewer.finish());
  }

  unsigned pages_ = 0;
};

/// Takes each new session for the continuation of the previous one, so only `sessionEnded` resets the connections.
struct keeps_connections {
  std::optional<caf::message> operator()(gateway&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* opened = part<message<schema::Opened>>(content);
    if (!opened || !(*opened)->isSession())
      return content;
    builder<schema::Opened> continued;
    continued->setNumber((*opened)->getNumber());
    continued->setSession((*opened)->getSession());
    continued->setContinues(true);
    return caf::make_message(continued.finish());
  }
};

/// Takes the session of a distrusted master for closed.
struct sees_no_sessions {
  std::optional<caf::message> operator()(gateway&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* owners = part<message<schema::SessionOwners>>(content);
    if (!owners)
      return content;
    builder<schema::SessionOwners> none;
    none->setSlotOut((*owners)->getSlotOut());
    none->setLeader((*owners)->getLeader());
    return caf::make_message(none.finish());
  }
};

} // namespace

std::vector<mutant> wrong_gateways() {
  return {
    {"mixes-replies", "a gateway swaps the replies of two commands", "linearizability, exactly-once",
     gateway_variant<mixes_replies_up>},
    {"refused-as-performed", "a gateway treats commands up to a refused one as performed", "exactly-once",
     gateway_variant<takes_refused_for_performed>},
    {"stale-reads", "a gateway answers reads with earlier answers", "linearizability",
     gateway_variant<answers_with_earlier_reads>},
    {"pops-again", "a gateway drops the element of a blocking command, and pops another one", "data types",
     gateway_variant<pops_again>},
    {"keeps-connections", "a gateway keeps its connections when it replaces a closed session", "late commands",
     gateway_variant<keeps_connections>},
    {"moves-clients-early", "a gateway announces another master while the old one has a session", "scenario",
     gateway_variant<sees_no_sessions>, nullptr, nullptr, "master-is-suspended"},
    {"never-wakes", "a gateway ignores the notifications for its waiters", "liveness",
     gateway_variant<misses_notifications<'r', 1>>},
    {"skips-messages", "a gateway skips messages without disconnecting their subscribers", "subscription",
     gateway_variant<misses_notifications<'m', 7>>},
  };
}

} // namespace synod::test
