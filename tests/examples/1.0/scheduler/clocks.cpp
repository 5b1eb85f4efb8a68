// Two roles that compare the clocks of their hosts.
#include "roles.hpp"

#include <synod/role.hpp>

namespace jobs {

struct clock_reading {
  std::string node;
  std::chrono::system_clock::time_point time;
};

auto inspect(auto& f, clock_reading& x) {
  return f(caf::meta::type_name("clock_reading"), x.node, x.time);
}

using read_clock = caf::atom_constant<caf::atom("read_clock")>;
using agent_actor = caf::typed_actor<caf::replies_to<read_clock>::with<clock_reading>>;
using monitor_actor = caf::typed_actor<caf::reacts_to<clock_reading>>;

class clock_agent : public synod::role<agent_actor> {
  behavior_type make_behavior() override {
    return {[this](read_clock) { return clock_reading{node_name(), wall_clock()}; }};
  }

  void describe(synod::status_entries& to) const override {
    to.problem("clock-unchecked", peers<monitor_actor>().empty(), "this node reaches no clock monitor; start one");
  }
};

class clock_monitor : public synod::role<monitor_actor> {
  void on_start() override {
    watch_peers<agent_actor>([this](auto& agent) {
      log().info("the clock agent of node {} is {}", agent.node_name, agent.handle ? "connected" : "lost");
    });
    every(std::chrono::seconds{1}, [this] {
      for (auto& agent : peers<agent_actor>())
        send(agent.handle, read_clock::value);
    });
  }

  behavior_type make_behavior() override {
    return {[this](const clock_reading& reading) {
      ++readings_;
      if (abs(reading.time - wall_clock()) > std::chrono::seconds{5})
        log().warn("the clock of node {} differs by over 5 s, or its reply was slow", reading.node);
    }};
  }

  void describe(synod::status_entries& to) const override {
    to.gauge("agents", peers<agent_actor>().size(), "Connected agents").counter("readings", readings_, "Compared times");
  }

  int64_t readings_ = 0;
};

void add_clock_roles(synod::registry& known) {
  known.add(synod::role_of<clock_agent>("clock-agent", "reports the time of its host"));
  known.add(synod::role_of<clock_monitor>("clock-monitor", "warns of clocks that differ"));
}

} // namespace jobs
