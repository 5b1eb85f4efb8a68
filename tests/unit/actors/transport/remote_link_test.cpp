#include "synod/actors/transport/remote_link.hpp"

#include "actors/transport/processes.hpp"

#include <caf/io/middleman.hpp>

namespace synod::remote_link_test {

namespace {

using namespace synod::test;

/// Two processes. `left` has connected to `right`, which publishes `served`.
struct fixture {
  ~fixture() { end(served); }

  test_process left, right;
  caf::actor served = right.echo();
  caf::actor served_proxy = connect(left, right, served);
  caf::scoped_actor self{left.system};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "requests to another process are answered, many and large ones") {
  for (uint64_t i = 0; i < 1000; ++i)
    REQUIRE(ask<uint64_t>(self, served_proxy, i).first == i);
  for (size_t size : {size_t{0}, size_t{70} << 10, size_t{1} << 20, size_t{9} << 20})
    CHECK(ask<std::string>(self, served_proxy, std::string(size, 'x')).first.size() == size);
}

TEST_CASE_FIXTURE(fixture, "floating-point infinity can be sent in a message and in an exit reason") {
  using limits = std::numeric_limits<double>;
  self->monitor(served_proxy);
  for (double number : {-1.5, limits::infinity(), limits::denorm_min()})
    CHECK(ask<double>(self, served_proxy, number).first == number);
  self->send_exit(served, caf::make_error(caf::sec::runtime_error, limits::infinity()));
  CHECK(reason_of_end(self).contains("inf"));
}

TEST_CASE_FIXTURE(fixture, "messages arrive in their order") {
  constexpr uint64_t count = 20000;
  auto in_order = std::make_shared<std::promise<bool>>(); // After a timeout, the actor outlives this function.
  auto sender = left.system.spawn([=, this](caf::event_based_actor* actor) -> caf::behavior {
    auto next = std::make_shared<uint64_t>(0);
    auto right_so_far = std::make_shared<bool>(true);
    return {[=, this](caf::tick_atom) {
              for (uint64_t i = 0; i < count; ++i)
                actor->send(served_proxy, i);
            },
            [=](uint64_t number) {
              *right_so_far &= number == (*next)++;
              if (*next == count)
                in_order->set_value(*right_so_far);
            }};
  });
  caf::anon_send(sender, caf::tick_atom::value);
  auto result = in_order->get_future();
  CHECK((result.wait_for(30s) == std::future_status::ready && result.get()));
  end(sender);
}

TEST_CASE_FIXTURE(fixture, "an actor that has ended is reported, and requests to it are refused") {
  self->monitor(served_proxy);
  for (uint64_t i : {1, 2}) // After two round trips, the other process has registered the monitor.
    REQUIRE(ask<uint64_t>(self, served_proxy, i).first == i);
  end(served);
  CHECK(reason_of_end(self) == "user shutdown");
  CHECK(ask<uint64_t>(self, served_proxy, uint64_t{1}).second == caf::sec::request_receiver_down);
  CHECK(remote_link::is_gone(caf::actor_cast<caf::strong_actor_ptr>(served_proxy)));
}

TEST_CASE_FIXTURE(fixture, "when a connection ends, its actors end with the reason and requests in flight are refused") {
  std::promise<void> received;
  auto silent = right.system.spawn([&](caf::event_based_actor* actor) -> caf::behavior {
    auto kept = std::make_shared<std::vector<caf::response_promise>>();
    return {[=, &received](uint64_t) {
      kept->push_back(actor->make_response_promise());
      received.set_value();
      return kept->back();
    }};
  });
  auto remote = connect(left, right, silent);
  self->monitor(remote);
  auto reply = self->request(remote, 30s, uint64_t{1});
  received.get_future().get();
  std::promise<caf::strong_actor_ptr> other_side;
  auto closes = right.system.spawn([&](caf::event_based_actor* actor) -> caf::behavior {
    return {[&, actor](uint64_t) { remote_link::close_of(actor->current_sender()); }};
  });
  auto remote_closes = connect(left, right, closes);
  self->send(remote_closes, uint64_t{1});
  reply.receive([](uint64_t) { FAIL("answered"); }, [](const caf::error& why) { CHECK(why == caf::sec::request_receiver_down); });
  auto reason = reason_of_end(self); // With bytes in flight, the kernel may report a reset or a broken pipe.
  CHECK((reason == "the peer closed the connection" || reason == "connection reset by peer" || reason == "broken pipe"));
  for (auto& each : {silent, closes})
    end(each);
}

TEST_CASE_FIXTURE(fixture, "two processes have one connection, and connecting again replaces one that the other side has lost") {
  auto second = right.echo();
  auto second_proxy = connect(left, right, second);
  CHECK(ask<uint64_t>(self, second_proxy, uint64_t{2}).first == 2);
  CHECK(ask<uint64_t>(self, served_proxy, uint64_t{1}).first == 1);
  remote_link::close_of(caf::actor_cast<caf::strong_actor_ptr>(served_proxy)); // Both actors share this link.
  self->monitor(second_proxy);
  reason_of_end(self);
  CHECK(remote_link::is_gone(caf::actor_cast<caf::strong_actor_ptr>(served_proxy)));
  CHECK(ask<uint64_t>(self, connect(left, right, second), uint64_t{3}).first == 3);
  end(second);
}

TEST_CASE_FIXTURE(fixture, "a process that connects with itself finds its own actor") {
  CHECK(connect(right, right, served) == served);
}

TEST_CASE_FIXTURE(fixture, "messages carry users' types with handles in them, and CAF's types") {
  auto worker = right.system.spawn([](caf::event_based_actor* actor) -> caf::behavior {
    return {[=](const job& job) { actor->send(job.reply_to, job.name + job.parts.at(1) + std::to_string(job.limit.count())); }};
  });
  std::promise<std::string> received;
  auto replies = left.system.spawn(
    [&](caf::event_based_actor*) -> caf::behavior { return {[&](const std::string& text) { received.set_value(text); }}; });
  self->send(connect(left, right, worker), job{"a", {"b", "c"}, caf::timespan{7}, replies});
  auto result = received.get_future();
  REQUIRE(result.wait_for(30s) == std::future_status::ready);
  CHECK(result.get() == "ac7");
  for (auto& each : {worker, replies})
    end(each);
}

TEST_CASE_FIXTURE(fixture, "a typed handle in a message can be used, and its actor can be linked") {
  auto multiplies = right.system.spawn([](calculator::pointer) -> calculator::behavior_type {
    return {[](int32_t number, int32_t operand) { return number * operand; }};
  });
  auto names =
    right.system.spawn([=](caf::event_based_actor*) -> caf::behavior { return {[=](caf::get_atom) { return multiplies; }}; });
  auto got = ask<calculator>(self, connect(left, right, names), caf::get_atom::value).first;
  REQUIRE(got);
  CHECK(ask<int32_t>(self, got, int32_t{6}, int32_t{7}).first == 42);
  auto linked = left.system.spawn([=](caf::event_based_actor* actor) -> caf::behavior {
    actor->link_to(got);
    return {[](uint64_t number) { return number; }};
  });
  self->monitor(linked);
  REQUIRE(ask<uint64_t>(self, linked, uint64_t{1}).first == 1);
  caf::anon_send_exit(multiplies, caf::exit_reason::user_shutdown);
  CHECK(reason_of_end(self) == "user shutdown");
  end(names);
}

TEST_CASE_FIXTURE(fixture, "an actor of a third process is reachable through a relay until either link closes") {
  test_process third;
  auto of_third = third.echo();
  auto third_proxy = connect(left, third, of_third);
  auto delegates = right.system.spawn([](caf::event_based_actor* actor) -> caf::behavior {
    return {[=](const caf::actor& target) {
      actor->monitor(target);
      return actor->delegate(target, std::string{"by way of the left one"});
    }};
  });
  std::promise<void> lost;
  auto watches = right.system.spawn([&](caf::event_based_actor* actor) -> caf::behavior {
    actor->set_down_handler([&](const caf::down_msg&) { lost.set_value(); });
    return {[=](const caf::actor& target) {
      actor->monitor(target);
      return std::string{"watched"};
    }};
  });
  CHECK(ask<std::string>(self, connect(left, right, delegates), third_proxy).first == "by way of the left one");
  CHECK(ask<std::string>(self, connect(left, right, watches), third_proxy).first == "watched");
  SUBCASE("the first link closes") {
    remote_link::close_of(caf::actor_cast<caf::strong_actor_ptr>(served_proxy));
  }
  SUBCASE("the second link closes") {
    remote_link::close_of(caf::actor_cast<caf::strong_actor_ptr>(third_proxy));
  }
  CHECK(lost.get_future().wait_for(30s) == std::future_status::ready);
  for (auto& each : {of_third, delegates, watches})
    end(each);
}

TEST_CASE_FIXTURE(fixture, "a message of an unknown type is refused, and the connection stays") {
  auto replies =
    right.system.spawn([](caf::event_based_actor*) -> caf::behavior { return {[](const std::string&) { return secret{1}; }}; });
  CHECK(ask<uint64_t>(self, served_proxy, secret{1}).second == caf::sec::unknown_type);
  CHECK(ask<secret>(self, connect(left, right, replies), std::string{}).second == caf::sec::unknown_type);
  CHECK(ask<uint64_t>(self, served_proxy, uint64_t{1}).first == 1);
  end(replies);
}

TEST_CASE_FIXTURE(fixture, "the end of a blocking actor is reported to another process") {
  {
    caf::scoped_actor blocking{right.system};
    self->monitor(connect(left, right, blocking));
    for (uint64_t i : {1, 2}) // After two round trips, the other process has registered the monitor.
      REQUIRE(ask<uint64_t>(self, served_proxy, i).first == i);
  }
  CHECK(reason_of_end(self) != "no end");
}

TEST_CASE("CAF's publish and remote_actor are refused") {
  test_process subject;
  auto actor = subject.echo();
  auto published = subject.system.middleman().publish(actor, 0);
  REQUIRE(!published);
  CHECK(text_of(published.error()).contains("Synod opens no port"));
  CHECK(!subject.system.middleman().remote_actor("127.0.0.1", 1));
  end(actor);
}

TEST_CASE("a process shuts down while its links are open or opening") {
  for (int i = 0; i < 20; ++i) {
    auto [one, other] = local_sockets();
    test_process left, right;
    remote_link::connect(left.system, {one}, [](auto&) {});
    remote_link::accept(right.system, {other}, nullptr);
  }
}

} // namespace synod::remote_link_test
