#include "synod/actors/transport/link_middleman.hpp"

#include "synod/actors/role/digest.hpp"
#include "synod/actors/transport/link_broker.hpp"
#include "synod/actors/transport/loop_scheduler.hpp"

#include <caf/io/all.hpp>

#include <unistd.h>

#include <algorithm>
#include <future>

namespace synod {

namespace {

caf::error no_port() {
  return caf::make_error(caf::sec::cannot_open_port,
                         "Synod opens no port for CAF: nodes are connected already; send a handle, or use synod::remote_actors");
}

/// Runs brokers in the loop, and refuses all sockets.
class loop_multiplexer : public caf::io::network::multiplexer {
public:
  using multiplexer::multiplexer;
  using native_socket = caf::io::network::native_socket;
  using servant_ptr = caf::io::datagram_servant_ptr;

  void exec_later(caf::resumable* job) override { loop_scheduler::of(system()).enqueue(job); }
  supervisor_ptr make_supervisor() override { return nullptr; } // No thread.
  bool try_run_once() override { return false; }
  void run_once() override {}
  void run() override {}

  caf::io::scribe_ptr new_scribe(native_socket) override { return nullptr; }
  caf::io::doorman_ptr new_doorman(native_socket) override { return nullptr; }
  servant_ptr new_datagram_servant(native_socket) override { return nullptr; }
  servant_ptr new_datagram_servant_for_endpoint(native_socket, const caf::io::network::ip_endpoint&) override { return nullptr; }
  caf::expected<caf::io::scribe_ptr> new_tcp_scribe(const std::string&, uint16_t) override { return no_port(); }
  caf::expected<caf::io::doorman_ptr> new_tcp_doorman(uint16_t, const char*, bool) override { return no_port(); }
  caf::expected<servant_ptr> new_remote_udp_endpoint(const std::string&, uint16_t) override { return no_port(); }
  caf::expected<servant_ptr> new_local_udp_endpoint(uint16_t, const char*, bool) override { return no_port(); }
};

} // namespace

link_middleman::link_middleman(caf::actor_system& system)
  : middleman{system}, backend_{std::make_unique<loop_multiplexer>(&system)} {}

void link_middleman::init(caf::actor_system_config& config) {
  middleman::init(config);
  auto bytes = secure_random_bytes();
  caf::node_id::default_data::host_id_type host;
  static_assert(std::tuple_size_v<decltype(bytes)> >= std::tuple_size_v<decltype(host)>);
  std::copy_n(bytes.begin(), host.size(), host.begin());
  const_cast<caf::node_id&>(system().node()) = caf::make_node_id(static_cast<uint32_t>(::getpid()), host);
}

void link_middleman::start() {
  link_broker::of(system()); // CAF then finds this broker and does not create its own.
  middleman::start();
}

/// CAF stops brokers in the multiplexer's thread. The link broker must stop in the loop; this thread then does the rest.
void link_middleman::stop() {
  auto& loop = loop_scheduler::of(system());
  std::promise<void> ended;
  loop.post(loop_task{[&] {
    auto& broker = link_broker::of(system());
    broker.context(&loop.unit());
    broker.quit();
    broker.finalize();
    ended.set_value();
  }});
  ended.get_future().wait();
  backend_->thread_id(std::this_thread::get_id());
  middleman::stop();
}

} // namespace synod
