// A periodic task that runs on one node at a time.
#include "roles.hpp"

#include <synod/role.hpp>

namespace jobs {

class scheduler : public synod::role<> {
  void on_start() override { claim(); }

  void claim() {
    auto on_claimed = [this](const std::vector<job>& due) {
      for (auto& due_job : due)
        run(due_job);
      after(options().duration("interval"), [this] { claim(); });
    };
    client(machine).call(claim_due{token_}).then(on_claimed, [this](auto& why) { give_up(why); });
  }

  void run(const job& due) {
    log().info("running job {}: name={} token={}", due.id, due.name, token_);
    client(machine).call(finish{due.id, token_}).then([] {}, [this](auto& why) { give_up(why); });
  }

  /// The next tenure has another token, so it claims the unfinished jobs again.
  void give_up(const synod::error& why) {
    log().warn("the scheduler gives up its tenure: {}", why.what());
    quit();
  }

  int64_t token_ = tenure().fencing_token();
};

void add_scheduler(synod::registry& known) {
  known.add(synod::role_of<scheduler>("scheduler", "runs the jobs that are due")
              .option({"interval", synod::option_spec::kind::duration, "200ms", "between two checks for due jobs", 1})
              .singleton());
}

} // namespace jobs
