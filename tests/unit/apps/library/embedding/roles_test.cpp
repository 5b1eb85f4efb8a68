// The faults of users' roles, on real links and within one process.
#include "apps/library/embedding/embedded_fixture.hpp"

#include "string_machine.hpp"

#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/apps/library/roles/role_of.hpp"

#include <doctest/doctest.h>

namespace synod::embedding_test {

struct unreadable {};

template <class Inspector>
typename Inspector::result_type inspect(Inspector& visit, unreadable&) {
  if constexpr (Inspector::writes_state)
    throw std::runtime_error{"this cannot be read"};
  return visit();
}

} // namespace synod::embedding_test

CAF_BEGIN_TYPE_ID_BLOCK(embedding_test, first_custom_type_id)
CAF_ADD_TYPE_ID(embedding_test, (synod::embedding_test::unreadable))
CAF_END_TYPE_ID_BLOCK(embedding_test)

namespace synod::embedding_test {

namespace {

class scripted_role;
using script = std::function<void(scripted_role& self, const peer& other)>;

/// On node a, runs a script with each role of node b.
class scripted_role : public caf::event_based_actor {
public:
  scripted_role(caf::actor_config& config, const role_context& context, script run)
    : event_based_actor{config}, actors{context.actors}, context_{context.self}, run_{std::move(run)} {}

  caf::behavior make_behavior() override {
    return {
      [this](const peer& change) {
        if (change.handle && context_.self().name == "a" && change.node == context_.config->find("b")->id)
          run_(*this, change);
      },
      [](status_atom) { return role_status("odd", status_entries{}); },
      [this](const std::string&) { ++texts_; },
      [this](caf::get_atom) { return texts_; },
      [](const unreadable&) { return 1; },
    };
  }

  remote_actors actors;

private:
  identity context_;
  script run_;
  int texts_ = 0;
};

class failing_actor : public caf::event_based_actor {
public:
  using event_based_actor::event_based_actor;
  caf::behavior make_behavior() override {
    return {[](int) { throw std::runtime_error{"a bad day"}; }};
  }
};

registry with_script(script run) {
  auto known = test::with_strings();
  known.add_messages<caf::id_block::embedding_test>();
  known.add_actor_type<failing_actor>("failing");
  known.add(role_definition{
    "odd", "", {}, [run](const role_context& context) { return spawn_role<scripted_role>(context, context, run); }});
  return known;
}

/// Runs the script once, with the role of node b, until it sets the result.
template <class Result>
Result outcome_of(bool has_links, std::function<void(scripted_role&, const caf::actor&, node_id, std::promise<Result>&)> run) {
  std::promise<Result> result;
  auto is_first = true;
  auto known = with_script([&](scripted_role& self, const peer& other) {
    if (other.role == "odd" && std::exchange(is_first, false))
      run(self, caf::actor_cast<caf::actor>(other.handle), other.node, result);
  });
  cluster_on_ports cluster{"ab", ", \"odd\""};
  if (!has_links) {
    local_cluster both{known, counting, 2, {{}, {}, {"odd"}}};
    return awaited(result);
  }
  node a{known, counting, cluster.options("a")}, b{known, counting, cluster.options("b")};
  return awaited(result);
}

/// Asks how many texts `other` has received. Repeats the request while the link is full.
void ask_for_texts(scripted_role& self, const caf::actor& other, const std::function<void(int)>& on_reply) {
  self.request(other, patience, caf::get_atom::value)
    .then([on_reply](int texts) { on_reply(texts); },
          [&self, other, on_reply](caf::error&) { ask_for_texts(self, other, on_reply); });
}

} // namespace

TEST_CASE("a sender learns of each message that a full link drops, and its monitor gets a down message") {
  struct counts {
    int errors = 0, downs = 0, arrived = 0;
  };
  for (auto has_links : {true, false}) {
    auto [errors, downs, arrived] = outcome_of<counts>(has_links, [](auto& self, auto& other, auto, auto& result) {
      auto seen = std::make_shared<counts>();
      self.set_error_handler([seen](caf::error&) { ++seen->errors; });
      self.set_down_handler([seen](caf::down_msg&) { ++seen->downs; });
      self.monitor(other);
      for (int i = 0; i < 1000; ++i)
        self.send(other, std::string(50'000, 'x'));
      ask_for_texts(self, other, [seen, &result](int texts) { result.set_value({seen->errors, seen->downs, texts}); });
    });
    CHECK(errors > 600);
    CHECK(errors + arrived == 1000);
    CHECK(downs == 1);
  }
}

TEST_CASE("a requester gets the exception of the receiver's inspect") {
  for (auto has_links : {true, false})
    CHECK(outcome_of<std::string>(has_links, [](auto& self, auto& other, auto, auto& result) {
            self.request(other, caf::infinite, unreadable{})
              .then([](int) {}, [&](caf::error& why) { result.set_value(to_string(why)); });
          }).contains("this cannot be read"));
}

TEST_CASE("a sender learns that its type is not registered") {
  for (auto has_links : {true, false})
    CHECK(outcome_of<std::string>(has_links, [](auto& self, auto& other, auto, auto& result) {
            self.set_error_handler([&](caf::error& why) { result.set_value(to_string(why)); });
            self.send(other, decided{});
          }).contains("synod::decided cannot be sent"));
}

TEST_CASE("a role learns once of the failure of a linked actor on another node, and stops although it has its own exit handler") {
  for (auto has_links : {true, false})
    for (auto has_exit_handler : {true, false})
      CHECK(outcome_of<std::string>(has_links, [=](scripted_role& self, auto&, auto node, auto& result) {
              if (has_exit_handler)
                self.set_exit_handler([&result, &self](caf::exit_msg& x) {
                  if (x.source != self.address())
                    result.set_value(to_string(x.reason));
                });
              self.set_down_handler([&](caf::down_msg& x) { result.set_value(to_string(x.reason)); });
              self.actors.spawn<caf::actor>(&self, node, "failing", {}, [&self](caf::expected<caf::actor> child) {
                self.link_to(child.value());
                self.send(*child, 1);
              });
            }).contains("a bad day"));
}

TEST_CASE("a role that waits for a local actor gets an error with its name") {
  for (auto is_plain : {true, false})
    CHECK(outcome_of<std::string>(false, [=](scripted_role& self, auto& other, auto, auto& result) {
            auto plain = self.spawn<failing_actor, caf::linked>();
            caf::scoped_actor waiter{self.system()};
            waiter->request(is_plain ? plain : other, is_plain ? caf::duration{patience} : caf::infinite, caf::get_atom::value)
              .receive([](int) {}, [&](caf::error& why) { result.set_value(to_string(why)); });
          }).contains("role odd must not wait"));
}

TEST_CASE("a cluster serves while a role's job blocks, and the job cannot use the role's client") {
  struct events {
    std::promise<void> is_blocked, may_continue;
    std::promise<std::string> failure;
  } test;
  struct blocker : role<> {
    explicit blocker(events* to) {
      auto job = [this, to] {
        to->is_blocked.set_value();
        awaited(to->may_continue);
        client(counting).call(add{1});
      };
      run_blocking(job).then([] {}, [to](const error& why) { to->failure.set_value(why.what()); });
    }
  };
  auto known = built_in();
  known.add(role_of<blocker>("blocker", "", &test));
  local_cluster cluster{known, counting, 1, {{}, {}, {"blocker"}}};
  awaited(test.is_blocked);
  CHECK(cluster[0].client().call(add{5}).get() == 5);
  test.may_continue.set_value();
  CHECK(awaited(test.failure).starts_with("a role's client was used outside the handlers"));
}

TEST_CASE("all tenures of a singleton run their blocking jobs in one thread") {
  struct quitter : role<> {
    explicit quitter(std::promise<void>* second_job) {
      auto job = [second_job] {
        if (static thread_local int jobs = 0; ++jobs == 2)
          second_job->set_value();
      };
      run_blocking(job).then([this](auto&) { quit(); });
    }
  };
  std::promise<void> second_job;
  auto known = built_in();
  known.add(role_of<quitter>("quitter", "", &second_job).singleton({.ttl = 1s}));
  local_cluster cluster{known, counting, 1, {{}, {}, {"quitter"}}};
  CHECK_NOTHROW(awaited(second_job));
}

TEST_CASE("the log names a role that blocks, and the fatal error names a role that throws") {
  cluster_on_ports cluster{"a"};
  std::promise<std::string> reason;
  auto known = with_script([&](auto&, auto&) {
    throw std::runtime_error{cluster.log->awaits("role odd has blocked all other roles") ? "named" : "not named"};
  });
  try {
    local_cluster both{known, counting, 2, {{cluster.logger, [&](auto& why) { reason.set_value(why); }}, {}, {"odd"}}};
    CHECK(awaited(reason) == "role odd: named");
  } catch (const start_error& why) { // The role has been faster than the start.
    CHECK(std::string{why.what()} == "role odd: named");
  }
}

} // namespace synod::embedding_test
