#include "apps/library/roles/role_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::role_test {

using namespace synod::test;
using namespace std::literals;

namespace {

using adder_actor = caf::typed_actor<caf::replies_to<int32_t>::with<int32_t>>;

struct adder : role<adder_actor::extend<caf::reacts_to<std::string>>> {
  behavior_type make_behavior() override {
    return {[](int32_t number) { return number + 1; }, [](const std::string&) {}};
  }
};

struct eager : role<> {
  explicit eager(const std::function<void(basic_role&)>& script) { script(*this); }
};

struct noting_learner : learner<> {
  explicit noting_learner(std::string* to) : notes{*to} {}
  void on_gap(uint64_t first, uint64_t end) override { notes += fmt::format("gap {}-{}; ", first, end); }
  void on_decision(const decision& decided) override {
    notes += std::to_string(decided.slot);
    for (auto& command : decided.commands)
      notes += fmt::format(" {}.{} {}", command.session, command.number, command.words[0]);
    notes += "; ";
  }

  std::string& notes;
};

struct writer : role<> {
  explicit writer(std::string* notes) {
    *notes += fmt::format("from {}; ", file.last_position().slot);
    after(1s, [this, notes] { file.append("line\n", {7}, [notes] { *notes += "durable; "; }); });
  }

  export_file file{*this, "lines"};
};

} // namespace

TEST_CASE_FIXTURE(role_fixture, "a role without any code reports its status and its readiness") {
  probe own_node{*this};
  REQUIRE(start(role_with([](auto&) {})) == "");
  own_node.send(subject, status_atom_v);
  announce("b", "node", own_node.ptr());
  CHECK(std::get<0>(own_node->take<message<schema::RoleStatus>>())->getRole() == "mine");
  CHECK(std::get<0>(own_node->take<role_readiness>()).unready_reason == "");
}

TEST_CASE_FIXTURE(role_fixture, "timers from a constructor expire on time, and a callback may cancel its own") {
  timer_id ticks{};
  start(role_of<eager>("mine", "", [&](basic_role& self) {
    self.after(2500ms, [&] { seen += "once "; });
    ticks = self.every(1s, [&] {
      if (seen.ends_with("once "))
        self.cancel(ticks);
      seen += "tick ";
    });
  }));
  pass(995ms);
  CHECK(seen == "");
  pass(5s);
  CHECK(seen == "tick tick once tick ");
}

TEST_CASE_FIXTURE(role_fixture, "a role with timers, calls and watches is destroyed when it stops") {
  auto witness = std::make_shared<int>();
  start(role_with([&](scripted& self) {
    self.every(1h, [witness] {});
    self.client().call_words({"INCR", "n"}).then([witness](auto&) {});
    self.watch_peers<adder_actor>([witness](auto&) {});
  }));
  announce("b", "mine", caf::actor_cast<caf::strong_actor_ptr>(subject));
  auto address = subject.address();
  end(std::exchange(subject, nullptr));
  CHECK(witness.use_count() == 1);
  CHECK(!caf::actor_cast<caf::actor>(address));
}

TEST_CASE_FIXTURE(role_fixture, "a role finds the roles that have an interface, and learns of their loss") {
  probe other{*this};
  known.add(role_of<adder>("adder", ""));
  start(role_with([&](scripted& self) {
    self.watch_peers<adder_actor>([&](auto& change) {
      seen += fmt::format("{}{}:{} ", change.handle ? '+' : '-', change.node_name, self.peers<adder_actor>().size());
    });
  }));
  announce("a", "leader", other.ptr());
  announce("a", "mine", other.ptr());
  announce("a", "adder", other.ptr());
  announce("b", "adder", other.ptr());
  announce("a", "adder", other.ptr());
  announce("b", "adder", nullptr);
  announce("b", "adder", nullptr);
  CHECK(seen == "+a:1 +b:2 -a:1 +a:2 -b:1 ");
}

TEST_CASE_FIXTURE(role_fixture, "while a role awaits a response, it reports its status and runs no timer") {
  probe other{*this};
  auto silent = system.spawn(
    [](caf::event_based_actor* self, int) -> caf::behavior {
      return {[self, kept = caf::response_promise{}](int32_t) mutable { return kept = self->make_response_promise(); }};
    },
    0);
  start(role_with([&](scripted& self) {
    self.after(1s, [&] { seen += "timer "; });
    self.request(caf::actor_cast<adder_actor>(silent), 2s, 1).await([](int32_t) {}, [&](caf::error&) { seen += "timeout "; });
  }));
  other.send(subject, status_atom_v);
  run();
  CHECK(other->has<message<schema::RoleStatus>>());
  pass(3s);
  CHECK(seen == "timeout timer ");
  end(silent);
}

TEST_CASE_FIXTURE(role_fixture, "after its tenure, a singleton runs no timer and leaves its node ready") {
  probe own_node{*this};
  held = std::make_shared<tenure>("mine", 1, host->boot_time + 1s, [this] { return host->boot_time; });
  start(role_with([&](scripted& self) {
    self.set_unready("busy");
    self.every(1s, [&] { seen += "tick "; });
  }));
  announce("b", "node", own_node.ptr());
  pass(1s);
  host->boot_time += 1s;
  pass(1s);
  end(subject);
  CHECK(seen == "tick ");
  CHECK(std::get<0>(own_node->take<role_readiness>()).unready_reason == "busy");
  CHECK(std::get<0>(own_node->take<role_readiness>()).unready_reason == "");
}

TEST_CASE_FIXTURE(role_fixture, "a role stops while it awaits a response") {
  start(role_with([&](scripted& self) {
    self.attach_functor([&] { seen = "stopped"; });
    self.request(caf::actor_cast<adder_actor>(&self), caf::infinite, 1).await([](int32_t) {});
  }));
  end(subject);
  CHECK(seen == "stopped");
}

TEST_CASE_FIXTURE(role_fixture, "a role survives the kill of a linked actor, and fails a request that it does not know") {
  start(role_with([&](scripted& self) {
    self.set_down_handler([&](caf::down_msg&) {
      self.request(caf::actor_cast<caf::actor>(&self), 1s, 5).then([] {}, [&](caf::error& why) { seen = text_of(why); });
    });
    caf::anon_send_exit(self.spawn<probe_actor, caf::linked>(std::make_shared<probe_state>()), caf::exit_reason::kill);
  }));
  CHECK(seen == "unexpected message");
}

TEST_CASE_FIXTURE(role_fixture, "a singleton that quits stops its linked actors, and gets no further callback") {
  held = std::make_shared<tenure>("mine", 1, host->boot_time + 1s, [this] { return host->boot_time; });
  caf::actor child;
  start(role_with([&](scripted& self) {
    child = self.spawn<caf::linked>([](int) -> caf::behavior { return {[](int) {}}; }, 0);
    child->attach_functor([&] { seen += "child stopped"; });
    self.quit();
    self.client().call_words({"PING"}).then([&](auto&) { seen += "call "; });
    self.run_blocking([&] { seen += "job "; }).then([&](auto&) { seen += "result "; });
  }));
  CHECK(seen == "child stopped");
}

TEST_CASE_FIXTURE(role_fixture, "blocking jobs return their results and exceptions in order, up to their limit") {
  start(role_with([&](scripted& self) {
    auto on_error = [&](const error& why) { seen += why.what() + "; "s; };
    self.run_blocking([] { return "first; "; }).then([&](auto text) { seen += text; }, on_error);
    self.run_blocking([] { throw std::runtime_error{"second"}; }).then([] {}, on_error);
    for (size_t i = 2; i <= basic_role::max_blocking_jobs; ++i)
      self.run_blocking([] {}).then([] {}, on_error);
  }));
  CHECK(seen == "first; the role has too many unfinished blocking jobs; second; ");
}

TEST_CASE_FIXTURE(role_fixture, "a learner gets the commands of each slot, and each gap") {
  probe replica{*this};
  start(role_of<noting_learner>("mine", "", &seen));
  announce("a", "replica", replica.ptr());
  CHECK(replica->has<follow_atom, uint64_t>());
  auto request =
    request_of(9, 4, command_list{{"SET", "a", "1"}, {"synod.renew", "s", "1"}, {"synod.fenced", "s", "1", "INCR", "n"}});
  for (auto& decided : {pvalue_of({}, 3, {request}), pvalue_of({}, 4), pvalue_of({}, 7)})
    replica.send(subject, decision_atom_v, decided, decided->getSlot());
  pass(2s);
  CHECK(seen == "gap 1-3; 3 9.4 SET 9.6 INCR; 4; gap 5-7; 7; ");
  CHECK(std::get<0>(replica->take<message<schema::Received>>())->getAckOffset() == 7);
}

TEST_CASE_FIXTURE(role_fixture, "an export waits for disk space, and keeps its position for the next start") {
  start(role_of<writer>("mine", "", &seen));
  device.fill(0);
  pass(3s);
  CHECK(seen == "from 0; ");
  device.fill(std::nullopt);
  pass(1s);
  end(subject);
  start(role_of<writer>("mine", "", &seen));
  CHECK(seen == "from 0; durable; from 7; ");
}

TEST_CASE_FIXTURE(role_fixture, "the name of an export stays free if opening it fails") {
  auto open_twice = [&](basic_role& self) {
    device.fill(0);
    CHECK_THROWS_AS((export_file{self, "lines"}), start_error);
    device.fill(std::nullopt);
    export_file second{self, "lines"};
  };
  CHECK(start(role_of<eager>("mine", "", open_twice)) == "");
}

TEST_CASE_FIXTURE(role_fixture, "a mistake in a role's constructor prevents its start, with the remedy") {
  auto fails_with = [&](const char* text, std::function<void(basic_role&)> script) {
    auto failure = start(role_of<eager>("mine", "", script));
    CHECK_MESSAGE(failure.find(text) != failure.npos, failure);
  };
  fails_with("use then()", [](auto& self) { self.client().call_words({"PING"}).get(); });
  fails_with("'size' is read, but was not declared", [](auto& self) { self.options().number("size"); });
  fails_with(".singleton()", [](auto& self) { self.tenure(); });
  fails_with(".port(\"web\")", [](auto& self) { self.listen("web", [](auto) {}); });
  fails_with("two export files", [](auto& self) { export_file first{self, "a"}, second{self, "a"}; });
  fails_with("must be positive", [](auto& self) { self.every(0s, [] {}); });
  CHECK_THROWS_WITH(std::ignore = role_of<adder>("leader", ""), "role 'leader': Synod uses this name; choose another one");
  CHECK_THROWS_AS(std::ignore = role_of<adder>("adder", "").option({"pause", option_spec::kind::duration, "5", ""}),
                  std::invalid_argument);
}

} // namespace synod::role_test
