// synod-node with the state machine "orders". Environment variables select the release (apps/simulation/plan/orders.hpp).
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/machine/machine_wrapper.hpp"
#include "synod/apps/library/embedding/run.hpp"
#include "synod/apps/library/roles/relay.hpp"
#include "synod/apps/simulation/plan/orders.hpp"
#include "synod/apps/store/with_gateway.hpp"
#include "synod/apps/store/with_store.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cstdlib>

namespace {

/// Loads a snapshot only while no process locks the file ORDERS_LOADING_LOCK. Throws ORDERS_LOADING_ERROR, if that is set.
class controlled_loading : public synod::machine_wrapper {
public:
  using machine_wrapper::machine_wrapper;

  void restore(const chunk_reader& read, uint16_t version) override {
    if (auto* error = std::getenv("ORDERS_LOADING_ERROR"))
      throw std::runtime_error{error};
    if (auto* path = std::getenv("ORDERS_LOADING_LOCK")) {
      auto file = ::open(path, O_RDONLY);
      ::flock(file, LOCK_SH);
      ::close(file);
    }
    machine_wrapper::restore(read, version);
  }
};

} // namespace

int main(int argc, char** argv) {
  auto number = [](const char* variable) { return std::getenv(variable) ? std::stoi(std::getenv(variable)) : 0; };
  synod::simulation::orders_release release{.is_later = number("ORDERS_RELEASE") == 2,
                                            .forgets_version = number("ORDERS_FORGETS_VERSION") == 1,
                                            .host_amount = number("ORDERS_HOST_AMOUNT")};
  auto known = synod::with_gateway(synod::with_store(synod::with_relay()));
  auto orders = *known.machine("key-value");
  orders.name = "orders";
  orders.make = [inner = orders.make, release](auto& options, uint64_t seed) {
    return synod::simulation::with_orders(std::make_unique<controlled_loading>(inner(options, seed)), release);
  };
  if (release.is_later) // A new option must not keep the releases apart.
    orders.options.push_back({"later-option", synod::option_spec::kind::number, "1", "has no effect"});
  known.add(orders);
  return synod::run_node(known, argc, argv);
}
