// A replica's messages to its clients and learners.
#pragma once

#include "synod/actors/replica/clients/clients.hpp"
#include "synod/actors/role/events.hpp"
#include "synod/messages/roles.hpp"

#include <variant>

namespace synod {

/// Counts messages for flow control, and collects them in order until the replica sends them. The replica monitors each actor
/// that is a learner or has unacknowledged bytes.
///
/// A *learner* receives each decision when the replica performs it. Each learner chooses a window of unacknowledged bytes,
/// which also covers the replies to its own requests. Decisions that do not fit are skipped, and the learner sees a gap in the
/// slots. Acks are cumulative, so a lost ack is harmless.
///
/// Bounds: those of `clients`, which also caps the windows, and `max_learners`; further learners receive nothing. The replica
/// empties the outbox before its handler returns.
class client_outbox {
public:
  using client = clients::client;
  using time_point = clients::time_point;

  static constexpr size_t max_learners = 64;

  struct decision {
    message<schema::Pvalue> pvalue;
    uint64_t ack_offset;
  };
  struct entry {
    client to;
    std::variant<message<schema::Opened>, message<schema::Busy>, message<schema::CommandReplies>, message<schema::QueryReplies>,
                 message<schema::SessionOwners>, decision>
      content;
    bool needs_monitor = false;
  };

  /// A reply may follow a long command. The client's time to acknowledge it starts only then, so `add` reads `clock` itself.
  /// `clock` and `flow` must outlive this object.
  client_outbox(const caf::actor_clock& clock, clients& flow, event_reporter events = {})
    : clock_{clock}, flow_{flow}, events_{events} {}

  const std::vector<entry>& entries() const { return entries_; }

  // Flow control; see `clients`.
  bool can_answer_commands(const client& to) const { return flow_.can_send_command_replies(to); }
  bool can_answer_queries(const client& to) const { return flow_.can_send_query_replies(to, clock_.now()); }
  bool can_refuse(const client& to) const { return flow_.can_send_refusals(to); }

  /// Passes each entry to `send`, in order, and empties the outbox. `send` must not add entries.
  void drain(auto send) {
    for (auto& next : entries_)
      send(std::move(next));
    entries_.clear();
  }

  void add(const client& to, message<schema::Opened> reply) { entries_.push_back({to, std::move(reply)}); }
  void add(const client& to, message<schema::Busy> reply) { entries_.push_back({to, std::move(reply)}); }
  void add(const client& to, message<schema::SessionOwners> owners) { entries_.push_back({to, std::move(owners)}); }
  template <class Schema>
  void add(const client& to, builder<Schema>& replies) {
    auto [ack_offset, fresh] = flow_.sent(to, replies.sizeInWords() * sizeof(capnp::word), clock_.now());
    replies->setAckOffset(ack_offset);
    entries_.push_back({to, replies.finish(), fresh && !find_learner(to)});
  }
  void add_for_learners(const message<schema::Pvalue>& decided, time_point now) {
    size_t skipped = 0;
    for (auto& [handle, window_bytes] : learners_)
      if (flow_.fits_window(handle, decided.size_bytes(), window_bytes, now))
        entries_.push_back({handle, decision{decided, flow_.sent(handle, decided.size_bytes(), now).ack_offset}});
      else
        ++skipped;
    if (skipped > 0)
      events_.ignored("decision for learners", "their windows are full", {{"slot", decided->getSlot()}, {"learners", skipped}});
  }

  /// Adds a learner, or updates its window. Returns true if the replica must start to monitor it.
  bool follow(const client& from, uint64_t window_bytes) {
    if (auto* known = find_learner(from)) {
      known->window_bytes = window_bytes;
      return false;
    }
    if (!from || learners_.size() == max_learners) {
      events_.ignored("follow", from ? "there are too many learners" : "it has no sender", {{"learners", learners_.size()}});
      return false;
    }
    learners_.push_back({from, window_bytes});
    return !flow_.knows(from);
  }
  size_t learner_count() const { return learners_.size(); }
  /// Returns the clients that need no monitor from now on. Call periodically.
  std::vector<client> forget_idle() {
    auto idle = flow_.forget_idle();
    std::erase_if(idle, [this](auto& handle) { return find_learner(handle) != nullptr; });
    return idle;
  }
  void forget(const caf::actor_addr& ended) {
    std::erase_if(learners_, [&](auto& known) { return known.handle->address() == ended; });
    flow_.forget(ended);
  }
  void clear() {
    flow_.clear();
    learners_.clear();
    entries_.clear();
  }

private:
  struct learner {
    client handle;
    uint64_t window_bytes;
  };

  learner* find_learner(const client& handle) {
    auto found = std::find_if(learners_.begin(), learners_.end(), [&](auto& known) { return known.handle == handle; });
    return found == learners_.end() ? nullptr : &*found;
  }

  const caf::actor_clock& clock_;
  clients& flow_;
  std::vector<learner> learners_;
  event_reporter events_;
  std::vector<entry> entries_;
};

} // namespace synod
