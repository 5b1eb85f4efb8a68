// The head office spawns a clerk on the node of one branch. It then sends every branch an order that contains the clerk's handle.
// Each branch has its statement printed by that clerk, which may be on a third host.
#include "bank.hpp"

#include <synod/role.hpp>

namespace bank {

using clerk_actor = caf::typed_actor<caf::replies_to<std::vector<std::string>>::with<std::string>>;

struct statement_order {
  std::vector<std::string> accounts;
  caf::timespan time_limit{};
  clerk_actor printer;
};

auto inspect(auto& f, statement_order& order) {
  return f(caf::meta::type_name("statement_order"), order.accounts, order.time_limit, order.printer);
}

namespace {

using namespace std::chrono_literals;

using branch_actor = caf::typed_actor<caf::replies_to<statement_order>::with<std::string>>;

class clerk : public clerk_actor::base {
public:
  clerk(caf::actor_config& config, std::string title) : clerk_actor::base{config}, title_{std::move(title)} {}

  behavior_type make_behavior() override {
    return {[this](const std::vector<std::string>& accounts) { return title_ + ": " + caf::join(accounts, ", "); }};
  }

private:
  std::string title_;
};

class branch : public synod::role<branch_actor> {
  behavior_type make_behavior() override {
    return {[this](const statement_order& order) { return print(order); }};
  }

  void describe(synod::status_entries& to) const override { to.counter("printed", printed_, "Printed statements"); }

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

  int64_t printed_ = 0;
};

class head_office : public synod::role<> {
  void on_start() override {
    set_down_handler([this](const caf::down_msg&) { clerk_ = nullptr; });
    work_later();
  }

  void describe(synod::status_entries& to) const override {
    to.counter("clerks", clerks_, "Clerks that were hired").counter("statements", statements_, "Received statements");
  }

  void work_later() {
    after(500ms, [this] {
      if (clerk_ || peers<branch_actor>().empty())
        order_statements();
      else
        hire_clerk();
    });
  }

  void hire_clerk() {
    auto on_hired = [this](caf::expected<clerk_actor> hired) {
      if (hired) {
        monitor(clerk_ = *hired);
        ++clerks_;
      }
      work_later();
    };
    actors().spawn<clerk_actor>(this, peers<branch_actor>().front().node, "clerk", caf::make_message("statement"), on_hired);
  }

  /// Errors are ignored, because the next round tries again.
  void order_statements() {
    for (auto& office : peers<branch_actor>())
      request(office.handle, 10s, statement_order{{"anna", "bert"}, 5s, clerk_})
        .then([this](const std::string& text) { statements_ += text == "statement: anna, bert"; }, [](const caf::error&) {});
    work_later();
  }

  clerk_actor clerk_;
  int64_t clerks_ = 0;
  int64_t statements_ = 0;
};

} // namespace

void add_offices(synod::registry& known) {
  known.add_actor_type<clerk, std::string>("clerk");
  known.add(synod::role_of<head_office>("head-office", "orders statements from all branches"));
  known.add(synod::role_of<branch>("branch", "has statements printed"));
}

} // namespace bank
