// The counter with the web UI, and with a port for Redis clients, which send ADD AMOUNT and VALUE. A build of Synod without the
// store makes its programs counter-dev and counter-node from this file.
#include <synod/gateway.hpp>
#include <synod/web_ui.hpp>

struct add { int32_t amount; }; // No single command can overflow the total.
struct value {};
struct counter {
  int64_t total = 0;
  int64_t apply(const add& x) { return total += x.amount; }
  int64_t query(const value&) const { return total; }
};

int main(int argc, char** argv) {
  auto known = synod::with_web_ui(synod::with_gateway(synod::with_relay()));
  known.add(synod::machine<counter>("counter").command<add>("add").command<value>("value"));
  known.set_default_machine("counter");
  return synod::RUN(known, argc, argv); // run_dev or run_node
}
