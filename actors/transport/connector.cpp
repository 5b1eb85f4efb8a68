#include "synod/actors/transport/connector.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/transport/link_handshake.hpp"
#include "synod/actors/transport/remote_link.hpp"
#include "synod/actors/transport/tcp.hpp"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <future>
#include <memory>
#include <optional>
#include <utility>

namespace synod {

namespace {

using clock = std::chrono::steady_clock;

/// Waits until the socket is readable or closed. Returns false on timeout.
bool is_readable(int socket, clock::time_point until) {
  auto limit = std::chrono::ceil<std::chrono::milliseconds>(until - clock::now()).count();
  pollfd wait{socket, POLLIN, 0};
  return ::poll(&wait, 1, static_cast<int>(std::max<int64_t>(0, limit))) == 1;
}

/// Typical of a suspended process, because its kernel still accepts connections.
constexpr const char* no_handshake_text = "the peer accepted the connection but did not complete the handshake";

/// Runs the handshake until it is complete or refused, or until the other side stops answering.
void run_handshake(int socket, link_handshake& handshake) {
  std::array<char, 4096> buffer;
  for (auto until = clock::now() + handshake_limit;;) {
    auto bytes = handshake.take_output();
    auto sent = ::send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(bytes.size());
    if (!sent || handshake.is_complete() || handshake.refusal())
      return;
    auto size = is_readable(socket, until) ? ::recv(socket, buffer.data(), buffer.size(), 0) : 0;
    if (size <= 0)
      return;
    handshake.receive({buffer.data(), static_cast<size_t>(size)});
  }
}

class connector : public connector_actor::base {
public:
  connector(caf::actor_config& config, link_handshake::options opts, name_lookup lookup)
    : connector_actor::base{config}, options_{std::move(opts)}, lookup_{lookup} {}

  const char* name() const override { return "connector"; }

  behavior_type make_behavior() override {
    // An exception terminates the process. By default only this actor would stop, and the node could never reconnect.
    set_exception_handler(
      [](caf::scheduled_actor*, std::exception_ptr& thrown) -> caf::error { std::rethrow_exception(thrown); });
    return {[this](caf::connect_atom, const std::string& host, uint16_t port) -> caf::result<caf::strong_actor_ptr> {
      if (auto problem = connect({host, port}))
        return problem;
      return other_;
    }};
  }

private:
  caf::error connect(const endpoint& where) {
    if (other_ && !remote_link::is_gone(other_) && to_string(where) == to_string(where_))
      return {};
    drop();
    // A host name may resolve to several nodes, and the resolver may always put a useless one first, such as this node.
    auto connected = connect_to(where, connect_limit, lookup_, options_.expected_node.empty() ? attempts_++ : 0);
    if (!connected)
      return caf::make_error(caf::sec::cannot_connect_to_node, text_of(connected.error()));
    auto socket = *connected;
    link_handshake handshake{tls_side::connects, options_};
    run_handshake(socket, handshake);
    if (!handshake.is_complete()) {
      ::close(socket);
      return handshake.refusal() ? invalid_input(*handshake.refusal())
                                 : caf::make_error(caf::sec::cannot_connect_to_node, no_handshake_text);
    }
    auto published = std::make_shared<std::promise<caf::strong_actor_ptr>>();
    auto node_actor_future = published->get_future();
    where_ = where;
    remote_link::connect(system(), handshake.finish(socket), [published](auto& other) { published->set_value(other); });
    if (node_actor_future.wait_for(node_actor_limit) == std::future_status::ready && (other_ = node_actor_future.get()))
      return {};
    drop();
    return caf::make_error(caf::sec::cannot_connect_to_node, no_handshake_text);
  }

  void drop() { remote_link::close_of(std::exchange(other_, nullptr)); }

  link_handshake::options options_;
  name_lookup lookup_;
  size_t attempts_ = 0;
  endpoint where_;              // the address of the current link
  caf::strong_actor_ptr other_; // the node actor at that address
};

} // namespace

connector_actor spawn_connector(caf::actor_system& system, std::shared_ptr<const cluster_keys> keys, const std::string& name,
                                const std::string& expected, name_lookup lookup) {
  return system.spawn<connector, caf::detached + caf::hidden>(
    link_handshake::options{std::move(keys), name, to_string(system.node()), expected}, lookup);
}

} // namespace synod
