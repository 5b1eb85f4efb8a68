// CAF's remote actors over the sockets of the loop.
#pragma once

#include "synod/actors/role/diagnostics/log_throttle.hpp"
#include "synod/actors/transport/basp_link.hpp"

#include <absl/container/flat_hash_map.h>
#include <caf/all.hpp>
#include <caf/io/basp_broker.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

namespace synod {

class bounded_reader;

/// Speaks CAF's protocol between processes, BASP. CAF's own broker does the handshakes, routes and monitors. Messages,
/// which are nearly all of the traffic, do not pass its mailbox: a proxy writes them into the buffer of the connection, and they
/// are delivered when they are read. This class also adds what BASP lacks: limits, errors for lost requests, and
/// the reason for which a connection has ended.
///
/// CAF replaces this part of its library in version 3. When upgrading from CAF 0.17.6, check the order of the handshake
/// (`on_handshake`), what `instance::handle` does with each type of frame, and which functions CAF's broker calls from other
/// threads.
///
/// Bounds: a connection beyond `max_links` is refused. A peer is disconnected if its frames create `max_proxies` live proxies, or
/// raise the number of indirectly reachable processes above that limit.
class link_broker : public caf::io::basp_broker {
public:
  static constexpr size_t max_links = 1000;
  static constexpr size_t max_proxies = 64u << 10;

  explicit link_broker(caf::actor_config& config);

  static link_broker& of(caf::actor_system& system);

  /// Starts a link. An incoming link sends the handle `published` to the other process. An outgoing link calls `then`.
  void open(peer_connection with, caf::strong_actor_ptr published, remote_link::when_connected then);

  /// Handles a frame of `from`. Returns false if it is malformed.
  bool on_frame(basp_link& from, caf::io::basp::header& frame, std::string_view payload);
  void on_link_end(basp_link& closed_link, const std::string& why);

  using basp_broker::enqueue;
  /// Refuses CAF's blocking functions, such as `remote_lookup` and `remote_spawn`. From any thread.
  void enqueue(caf::mailbox_element_ptr element, caf::execution_unit* unit) override;

  class proxy;

private:
  using header = caf::io::basp::header;
  using link = basp_link;
  using link_ptr = std::shared_ptr<link>;

  void on_exit() override;
  caf::strong_actor_ptr make_proxy(caf::node_id node, caf::actor_id id) override;
  void finalize_handshake(const caf::node_id& node, caf::actor_id published, std::set<std::string>&) override;
  void purge_state(const caf::node_id& node) override;
  /// These overrides are empty, because CAF would start an actor for each process that was ever connected.
  void learned_new_node_directly(const caf::node_id&, bool) override {}
  void learned_new_node_indirectly(const caf::node_id&) override {}
  buffer_type& get_buffer(caf::io::connection_handle handle) override;
  void flush(caf::io::connection_handle handle) override;

  link_ptr link_to(const caf::node_id& node);
  link_ptr next_hop(const caf::node_id& node);
  void send(proxy& to, caf::mailbox_element& element);
  bool on_handshake(link& from, header& frame, std::string_view payload);
  bool on_message(link& from, header& frame, std::string_view payload);
  void deliver(link& from, const header& frame, caf::strong_actor_ptr sender, bounded_reader& source);
  bool on_monitor(link& from, header& frame, std::string_view payload);
  bool on_down(link& from, header& frame, std::string_view payload);
  bool may_route(const link& from, const caf::node_id& source, const caf::node_id& to);
  bool forward(link& from, header& frame, std::string_view payload);
  void log_lost(const std::string& why);

  loop_scheduler& loop_;
  int64_t last_handle_ = 0;
  absl::flat_hash_map<int64_t, link_ptr> links_;
  link* reading_ = nullptr; // the connection whose frame is being read
  caf::error unreachable_;  // the exit reason for the proxies of the closing link
  log_throttle lost_{[this](const std::string& line) { loop_.warn(line); }};
  buffer_type no_buffer_; // for connections that have ended
};

} // namespace synod
