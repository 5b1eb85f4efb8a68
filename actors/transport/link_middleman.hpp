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
  explicit link_middleman(caf::actor_system& system);
  static caf::actor_system::module* make(caf::actor_system& system, caf::detail::type_list<>) {
    return new link_middleman{system};
  }

  caf::io::network::multiplexer& backend() override { return *backend_; }
  void init(caf::actor_system_config& config) override;
  void start() override;
  void stop() override;

private:
  std::unique_ptr<caf::io::network::multiplexer> backend_;
};

} // namespace synod
