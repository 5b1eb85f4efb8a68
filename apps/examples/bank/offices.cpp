// The head office spawns a clerk on the node of one branch. It then looks up every branch by name and sends it an order that
// contains the clerk's handle. Each branch has its statement printed by that clerk, which may be on a third host.
#include "offices.hpp"

#include <synod/messages/status.hpp>

#include <set>
#include <string>
#include <vector>

namespace bank {

using clerk_actor = caf::typed_actor<caf::replies_to<std::vector<std::string>>::with<std::string>>;

struct statement_order {
  std::vector<std::string> accounts;
  caf::timespan time_limit{};
  clerk_actor printer;
};

template <class Inspector>
typename Inspector::result_type inspect(Inspector& f, statement_order& order) {
  return f(caf::meta::type_name("statement_order"), order.accounts, order.time_limit, order.printer);
}

} // namespace bank

CAF_BEGIN_TYPE_ID_BLOCK(offices, first_custom_type_id)
CAF_ADD_TYPE_ID(offices, (bank::statement_order))
CAF_END_TYPE_ID_BLOCK(offices)

namespace bank {

namespace {

using namespace std::chrono_literals;

using counter_actor = caf::typed_actor<caf::replies_to<statement_order>::with<std::string>>;
using branch_actor = synod::role_actor::extend_with<counter_actor>;
using head_office_actor = synod::role_actor::extend<caf::reacts_to<synod::tick_atom>>;

class clerk : public clerk_actor::base {
public:
  clerk(caf::actor_config& config, std::string title) : clerk_actor::base{config}, title_{std::move(title)} {}

  behavior_type make_behavior() override {
    return {[this](const std::vector<std::string>& accounts) { return title_ + ": " + caf::join(accounts, ", "); }};
  }

private:
  std::string title_;
};

class branch : public branch_actor::base {
public:
  branch(caf::actor_config& config, synod::remote_actors actors) : branch_actor::base{config}, actors_{std::move(actors)} {}

  behavior_type make_behavior() override {
    actors_.add_name("counter", branch_actor{this});
    return {
      [](const synod::peer&) {},
      [this](synod::status_atom) {
        return synod::role_status("branch", synod::status_entries{}.counter("printed", printed_, "Printed statements"));
      },
      [this](const statement_order& order) { return print(order); },
    };
  }

private:
  caf::typed_response_promise<std::string> print(const statement_order& order) {
    auto promise = make_response_promise<std::string>();
    request(order.printer, caf::duration{order.time_limit}, order.accounts)
      .then(
        [this, promise](const std::string& statement) mutable {
          ++printed_;
          promise.deliver(statement);
        },
        [promise](const caf::error& why) mutable { promise.deliver(why); });
    return promise;
  }

  synod::remote_actors actors_;
  int64_t printed_ = 0;
};

class head_office : public head_office_actor::base {
public:
  head_office(caf::actor_config& config, synod::remote_actors actors)
    : head_office_actor::base{config}, actors_{std::move(actors)} {}

  behavior_type make_behavior() override {
    set_down_handler([this](const caf::down_msg&) { clerk_ = nullptr; });
    send(this, synod::tick_atom_v);
    return {
      [this](const synod::peer& change) { on_peer(change); },
      [this](synod::status_atom) {
        synod::status_entries all;
        all.counter("clerks", clerks_, "Clerks that were hired").counter("statements", statements_, "Received statements");
        return synod::role_status("head-office", all);
      },
      [this](synod::tick_atom) { clerk_ || branches_.empty() ? order_statements() : hire_clerk(); },
    };
  }

private:
  void on_peer(const synod::peer& change) {
    if (change.role == "branch" && change.handle)
      branches_.insert(change.node);
    else if (change.role == "branch")
      branches_.erase(change.node);
  }

  void tick_later() { delayed_send(this, 500ms, synod::tick_atom_v); }

  void hire_clerk() {
    actors_.spawn<clerk_actor>(this, *branches_.begin(), "clerk", caf::make_message("statement"), [this](auto hired) {
      if (hired) {
        monitor(clerk_ = *hired);
        ++clerks_;
      }
      tick_later();
    });
  }

  /// Errors are ignored, because the next tick tries again.
  void order_statements() {
    for (auto node : branches_)
      actors_.lookup<counter_actor>(this, node, "counter", [this](auto counter) {
        if (counter)
          request(*counter, 10s, statement_order{{"anna", "bert"}, 5s, clerk_})
            .then([this](const std::string& text) { statements_ += text == "statement: anna, bert"; }, [](const caf::error&) {});
      });
    tick_later();
  }

  synod::remote_actors actors_;
  std::set<synod::node_id> branches_; // connected ones
  clerk_actor clerk_;
  int64_t clerks_ = 0;
  int64_t statements_ = 0;
};

template <class Role>
caf::expected<caf::actor> spawn_office(const synod::role_context& context) {
  return synod::spawn_role<Role>(context, context.actors);
}

} // namespace

void add_offices(synod::registry& known) {
  known.add_messages<caf::id_block::offices>();
  known.add_actor_type<clerk, std::string>("clerk");
  known.add(synod::role_definition{"head-office", "orders statements from all branches", {}, spawn_office<head_office>});
  known.add(synod::role_definition{"branch", "has statements printed", {}, spawn_office<branch>});
}

} // namespace bank
