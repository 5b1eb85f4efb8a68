// The replies of one connection, in the order of its commands.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/apps/store/gateway/command_statistics.hpp"

#include <deque>
#include <string>

namespace synod {

/// The way of a command to the state machine.
enum class route : uint8_t {
  read,   ///< bypasses the log
  logged, ///< is decided in a slot
};

/// Reserves a position for each reply that is not known at once, and passes complete replies to the output in that order.
///
/// Bounds: replies are never dropped, so the owner starts no command while the queue `is_full`. A new queue allows
/// `initial_pending` incomplete replies. That number adapts, up to `max_pending`, so that replies of the recent size add up to
/// `pending_limit_bytes`.
class reply_queue {
public:
  static constexpr size_t initial_pending = 8;
  static constexpr size_t max_pending = 1024;
  static constexpr auto& pending_limit_bytes = shrinkable<"gateway: pending reply bytes of a client", 4u << 20, 64>();

  /// The reply to a `mixed_transaction` needs the gateway's own commands.
  enum class kind : uint8_t {
    local,
    simple,
    info,
    settings,
    versions,
    transaction,
    mixed_transaction,
    attempt,
    barrier,
    confirmation
  };

  struct entry {
    kind what;
    std::string bytes{}; ///< the reply
    uint64_t arguments_at = 0;
    bool is_complete = false;
    // Only for a command that was submitted:
    route way = route::read;
    bool is_muted = false;
    int version = 2; ///< of RESP, when the command started
    const gateway_command* command = nullptr;
    client_state::time_point since{};
    uint32_t arguments_bytes = 0;
    size_t read_kind = 0; ///< in `quick_reads`, or 0
  };

  /// Returns the number of the next entry. Numbers are consecutive.
  uint64_t next_number() const { return next_number_; }
  /// Adds the entry of a submitted command.
  entry& expect(kind what, route way, const gateway_command& command, arguments args, const client_state& client,
                client_state::time_point now);
  /// Returns the entry with this number, or null if it is complete.
  entry* find_incomplete(uint64_t number);
  /// Completes an entry of `expect`, and invalidates the reference.
  void complete(entry& awaited, std::string&& bytes);
  /// Adds a complete reply, or a subscriber's message. Consecutive ones share an entry.
  void add(std::string bytes);
  /// Adds the reply to a SUBSCRIBE or UNSUBSCRIBE, which waits for `confirm`.
  void add_confirmation(std::string bytes);
  void confirm(uint64_t number);
  /// Adapts the limit: the larger the replies, the fewer commands are in flight.
  void note_reply_size(size_t bytes);

  /// Returns a writer that appends to the output, which saves a copy. Requires that no earlier reply is incomplete.
  resp::writer direct_writer(int version) { return {output_, version}; }
  /// Passes the output to `send`, which removes the bytes that it sends. `send` may destroy this queue.
  void drain(auto send) { send(output_); }

  /// Returns the bytes to send.
  const std::string& output() const { return output_; }
  bool empty() const { return entries_.empty(); }
  size_t size() const { return next_number_ - first_number_; }
  bool is_full() const { return in_flight_[0] + in_flight_[1] >= limit_ || size() >= 2 * max_pending; }
  bool is_first(const entry& awaited) const { return &awaited == &entries_.front(); }
  bool has_in_flight(route way) const { return in_flight_[static_cast<size_t>(way)] > 0; }
  bool has_unconfirmed() const { return unconfirmed_ > 0; }
  /// Returns the size of all known replies, including `output`.
  size_t bytes() const { return output_.size() + held_bytes_; }
  size_t last_reply_bytes() const { return last_reply_bytes_; }
  /// Returns the packed arguments of an entry's command, for the slow log.
  std::string_view arguments_of(const entry& awaited) const {
    return arguments_.at(awaited.arguments_at, awaited.arguments_bytes);
  }

private:
  entry& push(kind what, std::string bytes);
  void flush();

  std::string output_;
  std::deque<entry> entries_;
  argument_queue arguments_;
  uint64_t first_number_ = 1; // of `entries_`
  uint64_t next_number_ = 1;
  size_t held_bytes_ = 0; // of known replies in `entries_`
  size_t in_flight_[2]{}; // by `route`
  size_t unconfirmed_ = 0;
  size_t limit_ = initial_pending;
  size_t average_reply_bytes_ = pending_limit_bytes / initial_pending;
  size_t last_reply_bytes_ = 0;
};

} // namespace synod
