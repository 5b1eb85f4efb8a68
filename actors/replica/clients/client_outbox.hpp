// A replica's messages to its clients and followers.
#pragma once

#include "synod/actors/replica/clients/followers.hpp"
#include "synod/actors/role/events.hpp"
#include "synod/messages/roles.hpp"

#include <variant>

namespace synod {

/// Counts messages for flow control, and collects them in order until the replica sends them. The replica monitors each actor
/// that is a follower or has unacknowledged bytes.
///
/// Bounds: those of `clients` and `followers`. The replica empties the outbox before its handler returns.
class client_outbox {
public:
  using client = clients::client;
  using time_point = clients::time_point;

  struct decision {
    message<schema::Pvalue> pvalue;
    uint64_t ack_offset;
  };
  struct entry {
    client to;
    std::variant<message<schema::Opened>, message<schema::CommandReplies>, message<schema::QueryReplies>, decision> content;
    bool needs_monitor = false;
  };

  /// A reply may follow a long command. The client's time to acknowledge it starts only then, so `add` reads `clock` itself.
  client_outbox(const caf::actor_clock& clock, uint64_t limit_bytes, event_reporter events = {})
    : clock_{clock}, flow_{limit_bytes}, events_{events} {}
  client_outbox(const client_outbox&) = delete;

  clients& flow() { return flow_; }
  const clients& flow() const { return flow_; }
  bool can_answer_queries(const client& to) const { return flow_.can_send_query_replies(to, clock_.now()); }
  /// Returns the messages to send. The caller clears the vector, which keeps its memory.
  std::vector<entry>& entries() { return entries_; }

  void add(const client& to, message<schema::Opened> reply) { entries_.push_back({to, std::move(reply)}); }
  template <class Schema>
  void add(const client& to, builder<Schema>& replies) {
    auto [ack_offset, fresh] = flow_.sent(to, replies.sizeInWords() * sizeof(capnp::word), clock_.now());
    replies->setAckOffset(ack_offset);
    entries_.push_back({to, replies.finish(), fresh && !followers_.has(to)});
  }
  void add_for_followers(const message<schema::Pvalue>& decided, time_point now) {
    auto skipped = followers_.next(decided.size_bytes(), now, [&](auto& follower, uint64_t ack_offset) {
      entries_.push_back({follower, decision{decided, ack_offset}});
    });
    if (skipped > 0)
      events_.ignored("decision for followers", "their windows are full", {{"slot", decided->getSlot()}, {"followers", skipped}});
  }

  /// Adds a follower, or updates its window. Returns true if the replica must start to monitor it.
  bool follow(const client& from, uint64_t window_bytes) {
    auto is_new = from && followers_.follow(from, window_bytes);
    if (!followers_.has(from))
      events_.ignored("follow", from ? "there are too many followers" : "it has no sender", {{"followers", followers_.size()}});
    return is_new && !flow_.knows(from);
  }
  /// Returns the clients that need no monitor from now on. Call periodically.
  std::vector<client> forget_idle() {
    auto idle = flow_.forget_idle();
    std::erase_if(idle, [this](auto& handle) { return followers_.has(handle); });
    return idle;
  }
  void forget(const caf::actor_addr& ended) {
    followers_.forget(ended);
    flow_.forget(ended);
  }
  void clear() {
    flow_.clear();
    followers_.clear();
    entries_.clear();
  }

private:
  const caf::actor_clock& clock_;
  clients flow_;
  followers followers_{flow_};
  event_reporter events_;
  std::vector<entry> entries_;
};

} // namespace synod
