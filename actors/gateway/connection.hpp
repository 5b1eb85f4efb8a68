// One client's conversation: bytes in and commands out, results in and bytes out. No sockets.
#pragma once

#include "synod/actors/gateway/local_commands.hpp"
#include "synod/actors/gateway/resp.hpp"
#include "synod/actors/gateway/services.hpp"

#include <cstdint>
#include <deque>
#include <string>

namespace synod {

/// Parses a client's commands, submits them, and writes the replies in the order of the commands.
///
/// Order: a read is submitted as such only while no command to be decided is in flight, otherwise as a command after those; a
/// command waits while reads are in flight. So each sees what came before it in the connection, and nothing that came after.
///
/// Bounds: the parser's, and the transaction's. At the size of the latest replies, commands in flight bring at most
/// `pending_limit_bytes` of replies: `first_pending` commands for a new connection, `max_pending` at most. Every reply is
/// written. But no further command is started while `waiting_limit_bytes` of replies wait here, or while the gateway pauses the
/// connection because its client has too many unread.
class connection {
public:
  using time_point = client_state::time_point;

  static constexpr size_t first_pending = 8;
  static constexpr size_t max_pending = 1024;
  static constexpr size_t pending_limit_bytes = 4u << 20;
  static constexpr size_t waiting_limit_bytes = 1u << 20;

  struct address {
    std::string remote;
    std::string local;
  };

  connection(uint64_t id, address where, resp::limits limits, time_point now, gateway_services& services);

  /// Bytes from the client.
  void receive(std::string_view bytes, time_point now);
  /// No more will come: what came is answered, then the connection is finished.
  void end_input() { input_ended_ = true; }
  /// Continues with buffered commands. Returns false if there are none, or if they still have to wait.
  bool resume();
  /// Answers the command that could not be submitted for too long.
  void give_up(const char* error);
  /// The reply to a submitted command. Ignored if the command was answered already.
  void deliver(uint64_t ticket, schema::Reply::Reader reply);
  void deliver_error(uint64_t ticket, std::string_view text);

  /// Returns whether the cluster has users and this client has not logged in.
  bool awaits_login() const { return !client_.login && services_.users(); }
  /// Returns whether the client has been without a login for longer than `limit`.
  bool is_late_to_log_in(time_point now, std::chrono::seconds limit) const {
    return awaits_login() && now - client_.without_login_since > limit;
  }
  /// Applies changed users to this client's login. Returns false if its user or password was deleted.
  bool renew_login(const user_table& users);

  /// Bytes for the client; the caller takes them away.
  std::string& output() { return output_; }
  /// While paused, no further command is started. Replies to those in flight are still written.
  void pause(bool on) { paused_ = on; }
  bool paused() const { return paused_; }
  /// True when nothing more is to be read for now.
  bool blocked() const {
    return blocked_ || paused_ || pending_.size() >= pending_limit_ || waiting_bytes() >= waiting_limit_bytes;
  }
  /// Replies that wait here.
  size_t waiting_bytes() const { return output_.size() + held_bytes_; }
  /// True while the next command could not be submitted for want of room.
  bool waits_for_room() const { return waits_for_room_; }
  /// True when the connection is to be closed once `output` is sent and nothing is pending.
  bool closing() const { return closing_; }
  bool finished() const {
    auto all_read = input_ended_ && all_parsed_ && !have_command_ && !blocked();
    return (closing_ || all_read) && pending_.empty();
  }
  const std::string& remote() const { return client_.remote_address; }
  client_view view() const {
    return {client_, transaction_, parser_.buffered_bytes() + backlog_.size(), output_.size() + held_bytes_};
  }

  time_point used() const { return client_.used; }
  /// The client has read something.
  void note_used(time_point now) { client_.used = now; }
  size_t pending() const { return pending_.size(); }

private:
  enum class kind : uint8_t { local, simple, info, versions, transaction };

  struct pending_reply {
    uint64_t ticket;
    kind what;
    int version;  // of the protocol, when the command came
    bool as_read; // not decided
    bool done = false;
    std::string bytes; // of the reply; of INFO that waits, the gateway's part
  };

  bool process();
  bool take_command();
  // False: the command could not be submitted yet.
  bool dispatch(arguments args);
  bool perform(const gateway_command& command, arguments args);
  std::string denial_of(const gateway_command& command) const;
  void refuse(const gateway_command* command, std::string_view error);
  bool submit(arguments args, const gateway_command& command);
  bool watch(arguments keys);
  bool exec();
  bool wait_for_room();
  void queue(arguments args, const gateway_command& command);
  void answer_locally(const gateway_command& command, arguments args);
  void perform_locally(const gateway_command& command, arguments args, resp::writer out);

  ticket next_ticket() const { return {client_.id, next_ticket_}; }
  void begin_pending(kind what, bool as_read);
  pending_reply* waiting_for(uint64_t ticket);
  void write_reply(pending_reply& x, schema::Reply::Reader reply);
  void end_pending(pending_reply& x, std::string bytes);
  void note_reply_size(size_t bytes);
  std::string exec_reply(schema::Reply::Reader reply, int version);
  void say(std::string bytes);
  void say_error(std::string_view text);
  void say_status(std::string_view text);
  /// For a reply of the gateway's own: so much of it as a reply may have.
  resp::writer writer_to(std::string& out) const { return {out, client_.version, reply_limit_bytes}; }
  static resp::writer writer_to(std::string& out, const pending_reply& x) { return {out, x.version}; }

  client_state client_;
  gateway_services& services_;
  resp::parser parser_;
  std::string backlog_; // came while a parsed command waits
  transaction transaction_;
  std::string output_;

  std::deque<pending_reply> pending_; // tickets without a gap
  size_t held_bytes_ = 0;             // of those that are done, and wait for the ones before them
  size_t pending_limit_ = first_pending;
  size_t reply_bytes_ = pending_limit_bytes / first_pending; // smoothed
  uint64_t next_ticket_ = 1;
  size_t reads_under_way_ = 0;
  size_t decided_under_way_ = 0; // and versions and transactions

  bool have_command_ = false; // parsed, not yet dispatched
  bool paused_ = false;
  bool blocked_ = false; // it could not be submitted
  bool waits_for_room_ = false;
  bool closing_ = false;
  bool all_parsed_ = true; // of what came, but for the beginning of a command
  bool input_ended_ = false;
  bool processing_ = false;
};

} // namespace synod
