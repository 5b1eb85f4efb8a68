// The content of a `paxos_message`.
#pragma once

#include "synod/apps/library/roles/interceptor.hpp"

#include <mutex>
#include <unordered_map>

namespace synod {

class held_messages;

/// An intercepted message, with everything that it needs to continue its way.
struct diverted_message {
  caf::message content;
  paxos_message::kind what{};
  bool is_outgoing; ///< false: has arrived at its destination
  node_id from = 0;
  node_id to = 0;
  caf::strong_actor_ptr sender{};   ///< after a relay, null unless this node is connected with the leader
  caf::strong_actor_ptr receiver{}; ///< likewise
  uint8_t hops = 0;
  bool is_forged = false;
  step_observer::cause cause{};
  std::shared_ptr<held_messages> holder{};

  /// Reads `what` and `from` from the content. Requires `is_paxos_message`.
  static diverted_message of(caf::message content, bool is_outgoing);

  /// Calls `use` with the P1a, P1b, P2b or Pvalue.
  auto with_payload(auto use) const {
    using namespace schema;
    return what == paxos_message::p1a   ? use(content.get_as<message<P1a>>(0))
           : what == paxos_message::p1b ? use(content.get_as<message<P1b>>(0))
           : what == paxos_message::p2b ? use(content.get_as<message<P2b>>(0))
                                        : use(pvalue());
  }
  const block& payload() const {
    return *with_payload([](auto& any) -> const block* { return any.content().get(); });
  }
  ballot under() const {
    return with_payload([](auto& any) { return ballot_of(any->getBallot()); });
  }

  bool has_value() const { return content.size() > 1; }
  /// These two functions require `has_value`.
  const message<schema::Pvalue>& pvalue() const { return content.get_as<message<schema::Pvalue>>(1); }
  uint64_t ack_offset() const { return content.get_as<uint64_t>(2); }
};

/// Counts the existing `paxos_message`s of one interceptor. Thread-safe, because a blocking job may destroy the last copy.
///
/// Flow control gives no bound here, because a receiver that is asked acknowledges the held values too.
class held_messages : public std::enable_shared_from_this<held_messages> {
public:
  explicit held_messages(bool may_be_forged) : allows_forgeries{may_be_forged} {}

  /// Returns whether the limits of `basic_interceptor` allow this further message.
  bool has_space_for(const diverted_message& next) const;
  /// Returns a message that counts until its last copy is destroyed.
  paxos_message hold(diverted_message next);

  size_t count() const { return count_; }
  size_t bytes() const { return bytes_; }

  const bool allows_forgeries;

private:
  void release(const block& payload);

  mutable std::mutex mutex_;
  std::unordered_map<const block*, size_t> uses_;
  std::atomic<size_t> count_ = 0;
  std::atomic<size_t> bytes_ = 0;
};

} // namespace synod
