#include "synod/actors/transport/actor_directory.hpp"
#include "synod/apps/library/roles/role_of.hpp"

#include "actors/transport/processes.hpp"
#include "test_environment.hpp"

#include <caf/io/middleman.hpp>

namespace synod::actor_directory_test {

namespace {

using namespace synod::test;

/// Divides and adds a constant. Throws for a division by zero, and for a negative constant.
class divider : public calculator::base {
public:
  divider(caf::actor_config& config, int32_t added) : calculator::base{config}, added_{added} {
    if (added < 0)
      throw std::invalid_argument{"negative"};
  }
  behavior_type make_behavior() override {
    return {[this](int32_t number, int32_t operand) {
      return operand != 0 ? number / operand + added_ : throw std::domain_error{"division by zero"};
    }};
  }

private:
  int32_t added_;
};

struct test_node {
  explicit test_node(node_id own) : id{own} { known.add_actor_type<divider, int32_t>("divider"); }
  ~test_node() { end(directory); }

  node_id id;
  registry known;
  test_process process;
  caf::actor directory = spawn_actor_directory(known, std::make_shared<test_environment>(process.system), id);
  remote_actors actors{directory, id};
};

/// Node 1 is connected with nodes 2 and 3.
struct fixture {
  fixture() {
    for (auto* each : {&second, &third})
      caf::anon_send(first.directory,
                     peer{each->id, actor_directory_name,
                          caf::actor_cast<caf::strong_actor_ptr>(connect(first.process, each->process, each->directory))});
  }

  /// Calls `call` from an actor of node 1, and waits for the result.
  template <class Handle>
  caf::expected<Handle> from_role(std::function<void(caf::event_based_actor*, std::function<void(caf::expected<Handle>)>)> call) {
    auto result = std::make_shared<std::promise<caf::expected<Handle>>>();
    first.process.system.spawn([=](caf::event_based_actor* role) { call(role, [=](auto item) { result->set_value(item); }); });
    return result->get_future().get();
  }
  caf::expected<calculator> spawn(node_id node, caf::message arguments = caf::make_message(1), const char* type = "divider") {
    return from_role<calculator>(
      [=, this](auto* role, auto then) { first.actors.spawn<calculator>(role, node, type, arguments, then); });
  }
  caf::expected<calculator> lookup(node_id node, const char* name) {
    return from_role<calculator>([=, this](auto* role, auto then) { first.actors.lookup<calculator>(role, node, name, then); });
  }
  static std::string error_of(const caf::expected<calculator>& result) { return result ? "no error" : text_of(result.error()); }

  test_node first{1}, second{2}, third{3};
  caf::scoped_actor self{first.process.system};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a role spawns actors on every node, and their failure reaches only their monitors") {
  for (node_id node : {1, 2, 3, 2}) {
    auto worker = spawn(node);
    REQUIRE(worker);
    CHECK((worker->node() == first.process.system.node()) == (node == 1));
    self->monitor(*worker);
    CHECK(ask<int32_t>(self, *worker, 6, 2).first == 4);
    caf::anon_send(*worker, 6, 0);
    CHECK(reason_of_end(self) == "division by zero");
  }
}

TEST_CASE_FIXTURE(fixture, "a spawn that cannot succeed says why") {
  CHECK(error_of(spawn(4)) == "the node with id 4 is not connected");
  CHECK(error_of(spawn(2, {}, "other")).starts_with("cannot spawn 'other': the type was not registered"));
  CHECK(error_of(spawn(2, {})).ends_with("the arguments do not have the registered types"));
  CHECK(error_of(spawn(2, caf::make_message(-1))) == "cannot spawn 'divider': negative");
  CHECK(error_of(spawn(2, caf::make_message(secret{}))).starts_with("the type synod::test::secret cannot be sent"));
  for (size_t i = 0; i < remote_actors::max_spawned; ++i)
    REQUIRE(spawn(2));
  CHECK(error_of(spawn(2)).ends_with("the node runs 1024 spawned actors already"));
}

TEST_CASE_FIXTURE(fixture, "a spawned actor stops when the node that spawned it is lost") {
  auto worker = spawn(2), other = spawn(3);
  REQUIRE((worker && other));
  caf::scoped_actor there{second.process.system};
  there->monitor(second.process.system.registry().get(worker->id()));
  remote_link::close_of(caf::actor_cast<caf::strong_actor_ptr>(*worker));
  CHECK(reason_of_end(there) == "kill");
  CHECK(ask<int32_t>(self, *other, 6, 2).first == 4);
}

TEST_CASE_FIXTURE(fixture, "an actor is found by its name on its node, if it has the expected interface") {
  auto named = second.process.system.spawn<divider>(10);
  auto untyped = second.process.echo();
  second.actors.add_name("ten", named);
  second.actors.add_name("echo", untyped);
  auto ten = lookup(2, "ten");
  REQUIRE(ten);
  CHECK(ask<int32_t>(self, *ten, 6, 2).first == 13);
  CHECK(error_of(lookup(3, "ten")) == "the node has no actor with the name 'ten'");
  CHECK(error_of(lookup(2, "echo")) == "the actor 'echo' lacks the expected interface");
  self->monitor(*ten);
  end(caf::actor_cast<caf::actor>(named));
  reason_of_end(self);
  CHECK(!lookup(2, "ten"));
  end(untyped);
}

TEST_CASE_FIXTURE(fixture, "blocking calls from a role fail at once") {
  auto worker = spawn(2);
  REQUIRE(worker);
  auto& middleman = first.process.system.middleman();
  auto spawned = from_role<calculator>([&](auto*, auto then) {
    CHECK(!middleman.remote_lookup(caf::atom("name"), worker->node()));
    CHECK(!middleman.open(0));
    caf::scoped_actor blocking{first.process.system};
    CHECK(text_of(ask<int32_t>(blocking, *worker, 6, 2).second).starts_with("an actor must not wait"));
    then(middleman.remote_spawn<calculator>(worker->node(), "divider", caf::make_message(1)));
  });
  CHECK(error_of(spawned).ends_with("use synod::remote_actors"));
}

} // namespace synod::actor_directory_test
