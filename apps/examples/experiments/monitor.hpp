// Follows the ballots and votes of all hosts in one log.
#pragma once

#include <synod/role.hpp>

using event = synod::paxos_event;
using monitor_actor = caf::typed_actor<caf::reacts_to<event>>;

class reporter : public synod::role<> {
  void on_start() override {
    observe({event::promised, event::adopted, event::preempted, event::voted, event::decided}, [this](const event& step) {
      for (auto& to : peers<monitor_actor>())
        send(to.handle, step);
    });
  }
};

class monitor : public synod::role<monitor_actor> {
  behavior_type make_behavior() override {
    watch_leader([this](auto& leader) { log().info("monitor: the leader is {}", leader ? leader->name : "unknown"); });
    return {[this](const event& step) {
      auto node = node_name(step.node);
      if (auto expected = std::exchange(numbers_[step.node], step.number) + 1; step.number > expected)
        log().info("monitor: {} events of {} are missing", step.number - expected, node);
      log().info("monitor: {} {} ballot={} slot={}", node, to_string(step.what), ballot_name(step.under), step.slot);
    }};
  }

  std::map<synod::node_id, uint64_t> numbers_;
};
