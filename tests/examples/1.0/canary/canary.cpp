#include <synod/gateway.hpp>
#include <synod/web_ui.hpp>
#include <synod/role.hpp>
#include <synod/simulation.hpp>
#include <synod/store.hpp>

struct canary : synod::role<> {
  synod::latency_histogram latency;

  void on_start() override { every(std::chrono::seconds{1}, [this] { probe(); }); }
  void probe() {
    client().call_words({"INCR", "canary"}).then(
      [this, start = clock().now()](auto) { latency.add(clock().now() - start); },
      [this](const synod::error& why) { log().warn("a write has failed: {}", why.what()); });
  }
  void describe(synod::status_entries& to) const override { to.histogram("write", latency, "Time for a write"); }
};

int main(int argc, char** argv) {
  auto known = synod::with_web_ui(synod::with_gateway(synod::with_store()));
  known.add(synod::role_of<canary>("canary", "measures a write each second"));
  return synod::RUN(known, argc, argv); // run_dev, run_node or simulation::run_simulator
}
