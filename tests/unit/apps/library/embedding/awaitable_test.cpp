#include "apps/library/embedding/cluster_in_code.hpp"

#include <doctest/doctest.h>

#include <deque>
#include <format>
#include <latch>

namespace synod::embedding_test {

/// Starts at once. The owner destroys it.
struct coroutine {
  struct promise_type {
    coroutine get_return_object() { return {{std::coroutine_handle<promise_type>::from_promise(*this).address(), &destroy}}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_always final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
  static void destroy(void* address) { std::coroutine_handle<>::from_address(address).destroy(); }

  std::unique_ptr<void, void (*)(void*)> frame;
};

/// Runs functions in the test's thread.
class executor {
public:
  auto poster() {
    return [this](std::function<void()> work) {
      const std::scoped_lock guard{mutex_};
      queue_.push_back(std::move(work));
      added_.notify_all();
    };
  }
  std::function<void()> next() {
    std::unique_lock guard{mutex_};
    REQUIRE(added_.wait_for(guard, patience, [this] { return !queue_.empty(); }));
    auto work = std::move(queue_.front());
    queue_.pop_front();
    return work;
  }

private:
  std::mutex mutex_;
  std::condition_variable added_;
  std::deque<std::function<void()>> queue_;
};

/// Sets `outcome` to the result or to the error.
coroutine await_into(std::string* outcome, auto awaited, std::function<void(std::function<void()>)> post) {
  try {
    *outcome = std::format("{}", co_await awaited.on(std::move(post)));
  } catch (const error& why) {
    *outcome = why.what();
  }
}

namespace {

struct pending_call {
  void succeed() const { state->succeed({.type = reply_value::kind::integer, .integer = 7}); }

  std::shared_ptr<call_state> state = std::make_shared<call_state>();
  future<int64_t> result{state, [](const reply_value& reply) { return reply.integer; }};
  executor own;
  std::string outcome;
};

} // namespace

TEST_CASE_FIXTURE(pending_call, "a coroutine resumes in its executor, and does not suspend for a ready future") {
  auto waiting = await_into(&outcome, result, own.poster());
  std::jthread{[this] { succeed(); }}.join();
  CHECK(outcome.empty());
  own.next()();
  CHECK(std::exchange(outcome, "") == "7");
  await_into(&outcome, result, [](auto) { FAIL("a ready future needs no executor"); });
  CHECK(outcome == "7");
}

TEST_CASE_FIXTURE(pending_call, "an executor may resume a coroutine at once") {
  auto waiting = await_into(&outcome, result, [](auto resume) { resume(); });
  succeed();
  CHECK(outcome == "7");
}

TEST_CASE_FIXTURE(pending_call, "a destroyed coroutine releases its executor, and does not resume") {
  auto held = std::make_shared<int>();
  SUBCASE("before the result") {
    await_into(&outcome, result, [held](auto) { FAIL("the executor may be gone"); });
    CHECK(held.use_count() == 1);
    succeed();
  }
  SUBCASE("while its resumption is queued") {
    auto waiting = await_into(&outcome, result, own.poster());
    succeed();
    waiting.frame.reset();
    own.next()();
  }
  CHECK(outcome.empty());
}

TEST_CASE_FIXTURE(cluster_in_code, "a stop resumes the coroutines that await a call or an operation") {
  executor own;
  std::string of_call, of_operation;
  node a{counting, options("ab")};
  auto calling = await_into(&of_call, a.client().call(add{1}), own.poster());
  auto operating = await_into(&of_operation, a.async(&basic_node::bootstrap), own.poster());
  a.stop();
  while (of_call.empty() || of_operation.empty())
    own.next()();
  CHECK_MESSAGE(has(of_call, "not running"), of_call);
  CHECK_MESSAGE(has(of_operation, "stop"), of_operation);
  CHECK_THROWS_AS(a.async(&basic_node::lead).get(), stopped);
}

TEST_CASE_FIXTURE(cluster_in_code, "operations run in the background, up to a limit") {
  const node a{counting, options("a")};
  CHECK(a.async(&basic_node::bootstrap).get() == "cluster 'shop' is bootstrapped");
  a.client().call(add{1}).get();
  a.async(&basic_node::backup, free.directory.path() / "backup").get();
  CHECK(exists(free.directory.path() / "backup"));
  CHECK_THROWS_AS(a.async(&basic_node::remove_node, "z").get(), error);

  auto release = std::make_shared<std::latch>(1);
  std::vector<future<void>> running;
  while (running.size() < 17)
    running.push_back(a.async([release](const basic_node&) { release->wait(); }));
  CHECK(has(error_of<not_performed>([&] { running.back().get(); }), "16 operations are in flight"));
  release->count_down();
  running.front().get();
  CHECK(a.client().call(value{}).get() == 1);
}

TEST_CASE("std::format prints positions, ballots and statuses") {
  CHECK(std::format("{:>8}|{}", position{7, 1}, ballot{})
        == std::format("{:>8}|{}", to_string(position{7, 1}), to_string(ballot{})));
  const local_cluster nodes{counting, 1};
  auto text = std::format("{}", status_when(nodes[0], [](auto& status) { return status.is_ready_for_writes; }));
  CHECK_MESSAGE((text.starts_with("ready, leader a, slot ") && has(text, ", members a, problems: ")), text);
}

} // namespace synod::embedding_test
