// A program that has its own actor system or coroutines. config/manual/reference/library.md prints `cashier`, and the body of
// `await_total`.
#include "apps/library/embedding/embedded_fixture.hpp"

#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/apps/library/roles/role_of.hpp"

#include <doctest/doctest.h>

#include <coroutine>

namespace synod::embedding_test {

namespace {

caf::behavior cashier(caf::event_based_actor* self, synod::typed_client<counter> client) {
  return {[=](int64_t amount) {
    auto requester = caf::actor_cast<caf::actor>(self->current_sender());
    client.call(add{amount})
      .then([=](int64_t total) { caf::anon_send(requester, total); },
            [=](const synod::error& why) { caf::anon_send(requester, std::string{why.what()}); });
  }};
}

struct detached_coroutine {
  struct promise_type {
    detached_coroutine get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { throw; }
  };
};

struct one_shot_executor {
  void post(std::function<void()> work) { posted.set_value(std::move(work)); }
  std::promise<std::function<void()>> posted;
};

detached_coroutine await_total(typed_client<counter> client, one_shot_executor& my_executor, int64_t& total) {
  auto post = [&](auto resume) { my_executor.post(resume); };
  total = co_await client.call(add{5}).on(post);
}

bool runs_in_loop() {
  return loop_activity::current != nullptr;
}

/// Asks an actor in which thread it runs, and counts the steps of both that have run in a wrong one.
class thread_checker : public caf::event_based_actor {
public:
  thread_checker(caf::actor_config& config, caf::actor asked, std::promise<int>* result)
    : event_based_actor{config}, asked_{std::move(asked)}, result_{result} {}

  caf::behavior make_behavior() override {
    ask(100, 0);
    return {[](status_atom) { return role_status("checker", status_entries{}); }, [](const peer&) {}};
  }

  void on_exit() override { asked_ = nullptr; }

private:
  void ask(int rounds, int wrong) {
    if (rounds == 0)
      return result_->set_value(wrong);
    request(asked_, caf::infinite, rounds).then([=, this](bool was_in_loop) {
      ask(rounds - 1, wrong + was_in_loop + !runs_in_loop());
    });
  }

  caf::actor asked_;
  std::promise<int>* result_;
};

} // namespace

TEST_CASE("a role and an actor of the application keep their threads, so that actor may block") {
  caf::actor_system_config settings;
  caf::actor_system application{settings};
  std::promise<void> is_blocked, may_continue;
  auto own = application.spawn([&]() -> caf::behavior {
    return {[&](int rounds) {
      if (rounds == 50 && !runs_in_loop()) {
        is_blocked.set_value();
        awaited(may_continue);
      }
      return runs_in_loop();
    }};
  });
  std::promise<int> wrong_steps;
  auto known = built_in();
  known.add(
    role_definition{"checker", "", {}, [&](auto& context) { return spawn_role<thread_checker>(context, own, &wrong_steps); }});
  local_cluster cluster{known, counting, 1, {{}, {}, {"checker"}}};
  awaited(is_blocked);
  CHECK(cluster[0].client().call(add{5}).get() == 5);
  may_continue.set_value();
  CHECK(awaited(wrong_steps) == 0);
  // The application's actor must release its last message, and with it the role's handle, before the node stops.
  caf::scoped_actor waiter{application};
  waiter->send_exit(own, caf::exit_reason::user_shutdown);
  waiter->wait_for(own);
}

TEST_CASE("an actor of the application calls the cluster") {
  local_cluster cluster{counting, 1};
  caf::actor_system_config settings;
  caf::actor_system application{settings};
  caf::scoped_actor customer{application};
  auto own = application.spawn(cashier, cluster[0].client());
  customer->send(own, int64_t{5});
  customer->receive([](int64_t total) { CHECK(total == 5); }, [](const std::string& why) { FAIL(why); });
  customer->send(own, int64_t{-1});
  customer->receive([](const std::string& why) { CHECK(why == "negative"); });
  cluster.stop(0); // The loop's thread may still hold a handle of the application.
}

TEST_CASE("a coroutine awaits a call") {
  local_cluster cluster{counting, 3};
  cluster.stop(1); // Without a majority, the coroutine must suspend.
  cluster.stop(2);
  one_shot_executor executor;
  int64_t total = 0;
  await_total(cluster[0].client(), executor, total);
  cluster.start(1);
  awaited(executor.posted)();
  CHECK(total == 5);
}

} // namespace synod::embedding_test
