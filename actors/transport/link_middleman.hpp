// CAF's I/O module in the loop of the actors.
#pragma once

#include <caf/all.hpp>
#include <caf/io/middleman.hpp>
#include <caf/io/network/multiplexer.hpp>

namespace synod {

/// CAF's I/O module without its thread and sockets: `link_broker` connects processes. CAF's functions that open or connect to a
/// port are refused, because such a port would have no handshake (link_handshake.hpp).
///
/// This process gets a random node id. CAF's own one consists of the host's addresses, its disk and the process number, which are
/// the same in some containers.
class link_middleman : public caf::io::middleman {
public:
  explicit link_middleman(caf::actor_system& system) : middleman{system}, backend_{&system} {}
  static caf::actor_system::module* make(caf::actor_system& system, caf::detail::type_list<>) {
    return new link_middleman{system};
  }

  caf::io::network::multiplexer& backend() override { return backend_; }
  void init(caf::actor_system_config& config) override;
  void start() override;
  void stop() override;

private:
  class multiplexer : public caf::io::network::multiplexer {
  public:
    using caf::io::network::multiplexer::multiplexer;

    void exec_later(caf::resumable* job) override;
    supervisor_ptr make_supervisor() override { return nullptr; } // No thread.
    bool try_run_once() override { return false; }
    void run_once() override {}
    void run() override {}

    caf::io::scribe_ptr new_scribe(caf::io::network::native_socket) override;
    caf::expected<caf::io::scribe_ptr> new_tcp_scribe(const std::string& host, uint16_t port) override;
    caf::io::doorman_ptr new_doorman(caf::io::network::native_socket) override;
    caf::expected<caf::io::doorman_ptr> new_tcp_doorman(uint16_t port, const char* in, bool reuse_addr) override;
    caf::io::datagram_servant_ptr new_datagram_servant(caf::io::network::native_socket) override;
    caf::io::datagram_servant_ptr new_datagram_servant_for_endpoint(caf::io::network::native_socket,
                                                                    const caf::io::network::ip_endpoint&) override;
    caf::expected<caf::io::datagram_servant_ptr> new_remote_udp_endpoint(const std::string& host, uint16_t port) override;
    caf::expected<caf::io::datagram_servant_ptr> new_local_udp_endpoint(uint16_t port, const char* in, bool reuse_addr) override;
  };

  multiplexer backend_;
};

} // namespace synod
