#include "jobs.hpp"
#include "roles.hpp"

#include <synod/actors/library/role_client.hpp>

#include <spdlog/logger.h>

namespace jobs {

namespace {

using scheduler_actor = synod::role_actor::extend<caf::reacts_to<synod::tick_atom>>;

/// Lives for one tenure. Its client adds the fencing token to each call, so the replicas refuse the calls of an earlier tenure.
class scheduler : public scheduler_actor::base {
public:
  scheduler(caf::actor_config& config, const synod::role_context& context)
    : scheduler_actor::base{config},
      environment_{context.environment},
      token_{context.tenure->fencing_token()},
      interval_{context.options.duration("interval")},
      client_{*this, context, machine} {}

  behavior_type make_behavior() override {
    send(this, synod::tick_atom_v);
    return {
      [this](const synod::peer& change) { client_.on_peer(change); },
      [this](synod::status_atom) {
        return synod::role_status(name(), synod::status_entries{}.counter("jobs", ran_, "Jobs of this tenure"));
      },
      [this](synod::tick_atom) { claim(); },
    };
  }

private:
  void claim() {
    auto on_claimed = [this](const std::vector<job>& due) {
      for (auto& due_job : due)
        run(due_job);
      delayed_send(this, interval_, synod::tick_atom_v);
    };
    client_.call(claim_due{token_}, synod::no_timeout).then(on_claimed, [this](auto& why) { give_up(why); });
  }

  /// Real work would pass `token_` on, so that other systems can refuse an earlier scheduler too.
  void run(const job& due) {
    environment_->log().info("running job {}: name={} token={}", due.id, due.name, token_);
    ++ran_;
    client_.call(finish{due.id, token_}, synod::no_timeout).then([] {}, [this](auto& why) { give_up(why); });
  }

  /// Jobs may be claimed and unfinished now. The next tenure has another token, so it claims them again.
  void give_up(const synod::error& why) {
    environment_->log().warn("the scheduler gives up its tenure: {}", why.what());
    quit();
  }

  synod::environment_ptr environment_;
  int64_t token_;
  std::chrono::milliseconds interval_;
  synod::role_client<job_table> client_;
  int64_t ran_ = 0;
};

} // namespace

synod::role_definition scheduler_role() {
  return {"scheduler",
          "runs the jobs that are due",
          {{"interval", synod::option_spec::kind::duration, "200ms", "between two checks for due jobs", 1}},
          [](const synod::role_context& context) { return synod::spawn_role<scheduler>(context, context); }};
}

} // namespace jobs
