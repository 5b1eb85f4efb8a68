// The frames of one connection with another process.
#pragma once

#include "synod/actors/transport/frame_history.hpp"
#include "synod/actors/transport/lane_queues.hpp"
#include "synod/actors/transport/link_socket.hpp"
#include "synod/actors/transport/remote_link.hpp"
#include "synod/messages/recent_blocks.hpp"

#include <absl/container/flat_hash_map.h>
#include <caf/io/basp/header.hpp>
#include <caf/io/connection_handle.hpp>

namespace synod {

class link_broker;

/// Writes messages as frames of CAF's protocol (BASP), splits received bytes into frames for the `link_broker`, and remembers the
/// requests in flight. Used in the loop's thread only.
///
/// Bounds: a frame above `max_frame_bytes` is not sent, and closes the link if it is received. The link tracks up to
/// `max_requests` requests, and fails them as soon as it closes. Untracked requests fail at their timeout.
class basp_link : public link_socket {
public:
  static constexpr size_t max_frame_bytes = message_limit_bytes + (1u << 20); ///< Synod's largest message and its envelope
  static constexpr size_t max_requests = 64u << 10;
  static constexpr std::chrono::seconds handshake_timeout{3};
  /// A chunk of a lane travels as a frame for a receiver with one of these names, which are part of the protocol.
  static constexpr auto values_receiver = static_cast<caf::actor_id>(caf::atom("values"));
  static constexpr auto background_receiver = static_cast<caf::actor_id>(caf::atom("background"));
  /// A heartbeat with this flag announces that its sender reads the differences of a `frame_history`. Release 1.1 ignores it.
  static constexpr uint8_t reads_differences_flag = 0x80;

  /// `then` is null for an incoming connection.
  basp_link(link_broker& broker, peer_connection with, int64_t handle, remote_link::when_connected then);

  using link_socket::begin;
  using link_socket::note_output;
  using link_socket::read_early_bytes;

  /// Writes a message for the actor `to`, which may belong to a third process. Returns an error if nothing was written.
  caf::error send(const caf::abstract_actor& to, const caf::mailbox_element& envelope, const caf::message& content);
  /// Writes a frequent message of a built-in role for an actor of the other process (basp_codec.hpp). The sender must be an actor
  /// in this process's registry. Returns false if the message needs `send`.
  bool send_frequent(caf::actor_id to, const caf::mailbox_element& element);
  /// Reports that an actor of a third process can no longer be reached through this process.
  void send_down(const caf::node_id& third, caf::actor_id actor);
  /// Returns the buffer for the frames that CAF writes. An actor's down message must not overtake its queued messages.
  std::vector<char>& caf_output() { return node ? lanes_.buffer_for_last() : output(); }
  /// Returns an error if no further message of a user's role can be sent now.
  caf::error check_capacity() const;

  /// Returns whether the link was opened within `handshake_timeout`.
  bool is_new() const { return heartbeats_ * heartbeat <= handshake_timeout; }
  /// Returns whether the other process has only a client's certificate.
  bool is_of_client() const { return certified_node() == ""; }
  recent_blocks& received() { return received_; }
  void forget_request(caf::actor_id sender, caf::message_id id) { requests_.erase({sender, id.integer_value()}); }
  /// Passes the peer's published actor, or null on failure, to the constructor's `then`. Later calls do nothing.
  void connected(const caf::strong_actor_ptr& other);
  caf::io::connection_handle connection() const { return caf::io::connection_handle::from_int(handle); }

  const int64_t handle;
  const bool connects; ///< this process has opened the connection
  caf::node_id node;   ///< of the other process; none before CAF's handshake
  size_t proxies = 0;  ///< number of live proxies that frames of this link have created
  /// Actors of the other process that third processes monitor through this one, each with the monitoring process.
  std::set<std::pair<caf::node_id, caf::actor_id>> relayed_monitors;

private:
  using header = caf::io::basp::header;

  std::optional<size_t> read(std::string_view bytes) override;
  size_t queued_bytes() const override { return lanes_.size(); }
  void write_queued_chunk() override;
  void on_heartbeat(bool idle) override;
  void on_end(const std::string& why) override;
  void release_buffers() override;

  /// Returns the buffer for a frame. `bytes` is an estimate of its size.
  std::vector<char>& buffer_for(link_lane lane, size_t bytes);
  caf::error write(std::vector<char>& buffer, const caf::abstract_actor& to, const caf::mailbox_element& envelope,
                   const caf::message& content);
  std::optional<size_t> read_frame(std::string_view bytes, bool is_in_chunk);
  bool deliver_frequent(const header& frame, std::string_view payload);
  bool read_chunk(std::string& incomplete, std::string_view chunk);

  link_broker& broker_;
  caf::strong_actor_ptr broker_reference_;
  caf::execution_unit& unit_;
  remote_link::when_connected then_;
  int64_t heartbeats_ = 0;
  caf::strong_actor_ptr last_sender_; // of a frequent message; saves the lookup of its proxy
  lane_queues lanes_;
  std::string incomplete_value_, incomplete_background_; // received; the start of the lane's next frame
  recent_blocks sent_, received_;
  std::optional<frame_history> sent_frames_; // once the peer has announced that it reads differences
  frame_history received_frames_;
  bool has_announced_differences_ = false;
  absl::flat_hash_map<std::pair<caf::actor_id, uint64_t>, caf::weak_actor_ptr> requests_; // by sender and response id
};

} // namespace synod
