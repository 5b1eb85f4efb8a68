// The bytes of a connection with another process.
#pragma once

#include "synod/actors/role/timing.hpp"
#include "synod/actors/transport/loop_scheduler.hpp"
#include "synod/actors/transport/peer_connection.hpp"

#include <uv.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace synod {

/// A stream socket in the loop of the actors. Everything that is written during one turn of the loop is sent together at the end
/// of the turn. Bytes that are not urgent may wait up to `max_delayed_turns` turns while actors have work to do.
///
/// The connection ends with a reason if
/// - more than `max_unsent_bytes` wait to be sent,
/// - the other host acknowledges none of the sent bytes for `max_unacknowledged`: it is lost, the network is cut, or its process
///   reads nothing. A slow network does not close the connection,
/// - its secret is deleted from the secret file,
/// - nothing is received for `max_silence`. Each side sends a heartbeat if it has nothing else to send.
///
/// Sends about `turn_bytes` of queued chunks per turn. Reads at most as much, and `busy_turn_bytes` while actors cannot keep up.
/// The receive buffer grows as bytes arrive.
///
/// All functions are for the loop's thread, except `is_open`.
class link_socket : public loop_handler, public std::enable_shared_from_this<link_socket> {
public:
  static constexpr size_t max_unsent_bytes = 256u << 20;
  static constexpr size_t turn_bytes = 1u << 20;
  static constexpr size_t busy_turn_bytes = 64u << 10;
  static constexpr int max_delayed_turns = 8;
  /// See `peer_connection`.
  const std::optional<std::string>& certified_node() const { return connection_.certified_node; }

  static constexpr auto heartbeat = timing::link_heartbeat;
  static constexpr auto max_silence = timing::link_silence;
  static constexpr auto max_unacknowledged = timing::link_unacknowledged;

  ~link_socket() override;

  bool is_open() const { return !ended_; }
  /// Returns an upper limit for the time since the last byte was received.
  std::chrono::milliseconds silence() const {
    return std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - received_at_);
  }
  /// Closes the connection. `why` is the reason for the log, or empty for an intended close.
  void end(const std::string& why);

protected:
  link_socket(loop_scheduler& loop, peer_connection with) : loop_{loop}, connection_{std::move(with)} {}

  void begin();
  /// Reads the bytes that arrived with the handshake. Call it after writing the first output.
  void read_early_bytes();
  /// Returns the buffer for outgoing bytes. Call `note_output` after appending.
  std::vector<char>& output() { return out_; }
  void note_output(bool urgent) { is_urgent_ |= urgent; }
  /// Applies `max_unsent_bytes` now instead of at the end of the turn.
  void end_if_overfull();

  /// Returns how many bytes were used: 0 if the first frame is incomplete, `nullopt` if it is malformed.
  virtual std::optional<size_t> read(std::string_view bytes) = 0;
  /// Returns how many bytes wait outside of `output`, where they can be overtaken.
  virtual size_t queued_bytes() const = 0;
  /// Moves a small part of those bytes to `output`. Called when the socket has accepted all earlier bytes.
  virtual void write_queued_chunk() = 0;
  /// Called after the socket is closed, when no frame is being read.
  virtual void release_buffers() = 0;
  /// Called every `heartbeat`. `idle`: nothing was sent since the last one.
  virtual void on_heartbeat(bool idle) = 0;
  /// Called once, when the connection closes. `why` is the argument of `end`.
  virtual void on_end(const std::string& why) = 0;

private:
  void on_turn_end() override;
  void on_loop_end() override { end({}); }
  void on_timer();
  void on_closed();
  void flush();
  void write_output(bool must_wake_loop);
  void on_written(int status);
  int descriptor() const;
  bool has_timed_out();
  uv_buf_t read_buffer();
  void reserve_input();
  void on_read(ssize_t size);
  void decrypt();
  void read_frames();

  loop_scheduler& loop_;
  peer_connection connection_; // owns the socket until libuv does
  uv_tcp_t stream_;
  uv_timer_t timer_;
  uv_write_t writing_;
  int open_handles_ = 0;
  std::atomic<bool> ended_ = false;

  // sending
  std::vector<char> out_;       // plain text
  std::vector<char> in_flight_; // bytes that the socket did not accept at once
  bool is_writing_ = false;     // libuv is writing `in_flight_`
  bool is_urgent_ = false;      // `out_` must be sent in this turn
  bool limits_unsent_ = false;  // `limit_unsent` was applied to the socket
  int delayed_turns_ = 0;
  bool has_written_ = false; // since the last heartbeat
  uint64_t acknowledged_ = 0;
  int unacknowledged_heartbeats_ = 0;

  // receiving
  std::vector<char> encrypted_;
  std::unique_ptr<char[]> in_; // plain text
  size_t in_size_ = 0;
  size_t in_begin_ = 0;
  size_t in_end_ = 0;
  size_t read_budget_bytes_ = turn_bytes;
  int silent_heartbeats_ = 0;
  std::chrono::steady_clock::time_point received_at_ = std::chrono::steady_clock::now();
};

} // namespace synod
