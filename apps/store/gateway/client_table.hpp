// The clients of a gateway, and the flow of bytes between their connections and their sockets.
#pragma once

#include "synod/actors/role/sockets.hpp"
#include "synod/apps/store/gateway/connection.hpp"
#include "synod/apps/store/gateway/input_turns.hpp"

#include <deque>
#include <unordered_map>

namespace synod {

/// Owns a `connection` for each client. Anything that may let a connection continue marks it as *dirty*. At the end of a turn of
/// the event loop, `serve_all` resumes the dirty connections and sends their output.
///
/// A client's jobs are confirmed when it sends something after the replies, or closes after it has read them. An
/// acknowledgement of TCP alone proves nothing, because the client may have timed out.
///
/// Bounds:
/// - Connections above `max_clients` are refused. Each `connection` has bounds of its own.
/// - Commands that wait for a full session fail after `request_timeout`.
/// - Unread replies have a budget of three quarters of `unread_limit_bytes`. A client that has more than the free part of the
///   budget is paused: the gateway stops reading from it. So a single client may have three eighths of the limit, and two clients
///   a quarter each. A client without unread replies is paused only after a large reply, and for a second at most. A paused
///   client that reads nothing for `unread_timeout` is disconnected.
/// - A client *yields* after 64 KiB of replies that the gateway writes itself, as for a pipeline of COMMAND. Eight of these
///   clients continue in each turn.
/// - Input that is not submitted counts towards `unread_limit_bytes` too. Above half of it, large input arrives in `input_turns`.
///   Above the full limit, the client with the most replies and input is disconnected. If it is that client's turn, those that
///   have stalled in an earlier turn go first.
/// - A subscriber is disconnected when it has `max_unread_message_bytes` unread.
/// - In a cluster with users, a client must log in within `login_timeout`. Until then it is paused while it has an unread reply.
///   Only clients with a login count against `max_clients`, so that unauthenticated clients cannot lock others out. The sockets
///   limit them.
class client_table {
public:
  using time_point = connection::time_point;

  struct limits {
    size_t max_clients;
    size_t unread_limit_bytes;
    std::chrono::milliseconds unread_timeout;
    std::chrono::milliseconds idle_timeout; ///< 0: none
    std::chrono::milliseconds request_timeout;
  };
  struct totals {
    uint64_t connections = 0;
    uint64_t refused = 0;
    uint64_t input_bytes = 0;
    uint64_t output_bytes = 0;
  };

  static constexpr std::chrono::seconds login_timeout{30};
  /// A client that shuts its socket down with unread bytes looks orderly, until its close resets the connection.
  static constexpr std::chrono::milliseconds time_to_reset{200};
  static constexpr size_t max_unread_message_bytes = 32u << 20;

  /// The owner must call `remove` whenever a socket closes.
  client_table(sockets& ports, const shared_parts& shared, limits bounds) : sockets_{ports}, shared_{shared}, limits_{bounds} {}

  /// Returns whether another client is allowed. Counts and logs the refusal otherwise.
  bool has_space_for(const std::string& address);
  void add(connection accepted);
  /// Counts a client against `max_clients`. Returns false if that limit is reached.
  bool admit(uint64_t id);
  /// Closes a client's socket at the end of the turn, because the caller may still refer to the connection.
  void disconnect(uint64_t id);
  void remove(uint64_t id);

  void receive(uint64_t id, std::string_view bytes);
  /// Marks a client as dirty. Returns its connection, or null if it is disconnected.
  connection* touch(uint64_t id);
  /// Returns the address of a client, or an empty text if it is disconnected.
  std::string_view address_of(uint64_t id) const;
  void touch_all();
  void touch_listeners();
  /// Returns whether a client waits for `touch_yielded`. Call that in a later turn of the loop.
  bool has_yielded() const { return !yielded_.empty(); }
  void touch_yielded();
  /// Marks the waiters and subscribers that can continue. Returns whether any client is dirty.
  bool collect_ready();
  void serve_all();
  /// Applies the timeouts. Call it ten times a second.
  /// `refusal` is the error for commands that have waited too long for the session, if the cause is known.
  /// `grace` adds to `request_timeout` in this call.
  void on_tick(const std::string& refusal = {}, std::chrono::milliseconds grace = {});
  /// Applies changed users to all logins.
  void renew_logins();

  /// Delivers queued messages for one turn, because a message may have thousands of recipients. Returns whether some are left.
  bool deliver_messages();
  /// Sends a message of the gateway itself to its subscribers, while `work_left` is above 0.
  void publish(std::string_view channel, std::string_view text, int64_t& work_left);
  /// Call it when the gateway has missed messages.
  void disconnect_subscribers();

  /// Stops reading. Each connection closes after the reply to its last complete command.
  void dismiss_all();
  enum class selection { all, writers, refused };
  /// Closes connections at once, after the replies that are complete. *Writers* have a command for the log in flight, or input
  /// that waits and may contain one. *Refused* clients have had no majority for `readiness::max_refusal_time`. Returns the number
  /// of closed connections.
  size_t close_now(selection which);
  /// Confirms the receipts of the clients that are still connected and have received all replies.
  void confirm_delivered();
  /// Returns whether a dismissed client has a command left, for example because it does not read its replies.
  bool has_unanswered() const;
  /// Returns the addresses of the clients that have not received their last reply.
  std::vector<std::string> unfinished() const;
  /// Sends the last replies, and closes all sockets.
  void stop();

  /// Calls `connection::abandon` for each client that has closed its sending side.
  void abandon_closed();
  /// Returns whether the client is disconnected or abandoned.
  bool is_abandoned(uint64_t id) const;
  /// Returns whether the client is disconnected, or has closed its sending side.
  bool has_closed(uint64_t id) const;
  std::vector<client_view> views() const;
  size_t size() const { return clients_.size(); }
  size_t unread_bytes() const { return unread_bytes_; }
  size_t held_input_bytes() const { return held_input_bytes_; }
  const totals& counted() const { return counted_; }

private:
  struct client_entry {
    explicit client_entry(connection accepted) : state{std::move(accepted)} {}
    connection state;
    bool is_admitted = false;                // counted in admitted_
    bool dirty = false;                      // is in dirty_
    bool has_yielded = false;                // is in yielded_
    bool ended = false;                      // to be closed at the end of the turn
    bool is_finishing = false;               // has all its replies, and waits for its end
    size_t unsent_bytes = 0;                 // at the socket, as of the last `count_unread`
    size_t unread_bytes = 0;                 // counted in unread_bytes_
    size_t input_bytes = 0;                  // counted in held_input_bytes_
    std::optional<time_point> waits_since{}; // the first tick that saw a command wait for a full session
    std::optional<time_point> closes_at{};   // the end of `time_to_reset`
    time_point checked_use{};                // the last use after which `has_vanished` has asked the socket
  };

  void mark_dirty(client_entry& entry, uint64_t id);
  void serve(uint64_t id);
  bool send_output(uint64_t id, connection& state);
  void count_unread(uint64_t id, client_entry& entry);
  void count_input(client_entry& entry);
  bool may_send(uint64_t id, const client_entry& entry);
  void continue_large_input();
  size_t held_bytes() const { return unread_bytes_ + held_input_bytes_; }
  void limit_unread();
  void give_up_waiting(time_point now, std::chrono::milliseconds timeout, const char* error);
  void close_inactive(time_point now);
  bool has_received_element(uint64_t id, const client_entry& entry) const;
  bool has_vanished(uint64_t id, client_entry& entry);
  void push_to(const subscriptions::recipient& to, const redis::published_message& message);

  sockets& sockets_;
  const shared_parts& shared_;
  limits limits_;
  std::unordered_map<uint64_t, client_entry> clients_;
  std::vector<uint64_t> dirty_;
  std::deque<uint64_t> yielded_;
  size_t admitted_ = 0;         // clients that count against `max_clients`
  size_t unread_bytes_ = 0;     // sum over all clients
  size_t held_input_bytes_ = 0; // likewise
  input_turns turns_;
  totals counted_;
};

} // namespace synod
