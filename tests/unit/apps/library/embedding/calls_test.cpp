#include "apps/library/embedding/embedded_fixture.hpp"

#include "string_machine.hpp"
#include "synod/messages/reserved_commands.hpp"

#include <doctest/doctest.h>

#include <set>
#include <thread>

namespace synod::embedding_test {

namespace {

local_cluster_options with_snapshots() {
  local_cluster_options options;
  options.settings = "[replica]\nsnapshot-after = 4096\n[acceptor]\nsegment-size = \"64KiB\"";
  return options;
}

std::vector<positioned<changed>> take(const subscription<changed>& from, size_t count) {
  std::vector<positioned<changed>> all;
  for (auto& batch : from)
    if (all.insert(all.end(), batch.begin(), batch.end()); all.size() >= count)
      break;
  return all;
}

} // namespace

TEST_CASE("calls from 8 threads are each performed once while nodes stop and start") {
  local_cluster cluster{counting, 3, with_snapshots()};
  auto client = cluster[2].client();
  std::atomic<bool> is_done = false;
  std::vector<std::future<std::vector<int64_t>>> threads;
  for (int i = 0; i < 8; ++i)
    threads.push_back(std::async(std::launch::async, [&] {
      std::vector<int64_t> totals;
      while (!is_done)
        if (totals.push_back(client.call(add{1}, patience).get()); client.call(value{}, patience).get() < totals.back())
          throw std::runtime_error{"a read has missed a write"};
      return totals;
    }));
  for (size_t victim : {0, 1, 0}) {
    cluster.stop(victim);
    client.call(add{0}, patience).get();
    cluster.start(victim);
    cluster[victim].client().call(value{}, patience).get();
  }
  is_done = true;
  std::multiset<int64_t> totals;
  for (auto& thread : threads)
    for (auto total : thread.get())
      totals.insert(total);
  CHECK(std::adjacent_find(totals.begin(), totals.end()) == totals.end());
  CHECK(cluster[0].client().call(value{}).get() == static_cast<int64_t>(totals.size()));
}

TEST_CASE("each error says whether the command may have been performed") {
  auto options = with_snapshots();
  options.client.max_calls = 2;
  local_cluster cluster{counting, 3, options};
  auto client = cluster[0].client();
  CHECK_THROWS_WITH_AS(client.call(add{-1}).get(), "negative", command_error);
  CHECK_THROWS_AS(client.call_words({"add", "five"}).get(), not_performed);
  CHECK_THROWS_AS(client.query_words({"add", "5"}).get(), not_performed);
  CHECK_THROWS_AS(client.call_words({"add", std::string(17 << 20, '1')}).get(), not_performed);
  CHECK_THROWS_AS(client.call(add{100}, 0s).get(), not_performed);
  cluster.stop(1);
  cluster.stop(2);
  CHECK_THROWS_AS(cluster[1].client().call(add{100}).get(), stopped);
  CHECK_THROWS_AS(client.call(add{1}, 1s).get(), outcome_unknown); // The loop must send it in this time.
  auto waiting = client.call(add{2}, patience);
  CHECK_THROWS_AS(client.call(add{100}).get(), not_performed);
  cluster.start(1);
  CHECK(waiting.get() == 3);
  cluster.stop(1);
  waiting = client.call(add{4});
  CHECK_THROWS_AS(client.call(value{}, 20ms).get(), outcome_unknown);
  cluster.shut_down();
  CHECK_THROWS_AS(waiting.get(), outcome_unknown);
  CHECK_THROWS_AS(client.call(value{}).get(), stopped);
}

TEST_CASE("a wait in a callback throws, and an exception of a callback harms no other call") {
  local_cluster cluster{counting, 3, with_snapshots()};
  auto client = cluster[0].client();
  cluster.stop(1);
  cluster.stop(2); // The callback cannot run in this thread.
  std::promise<bool> has_thrown;
  client.call(add{1}).then([&](const future<int64_t>&) {
    try {
      client.call(value{}).get();
      has_thrown.set_value(false);
    } catch (const std::logic_error&) {
      has_thrown.set_value(true);
      throw;
    }
  });
  auto next = client.call(add{1});
  cluster.start(1);
  CHECK(awaited(has_thrown));
  CHECK(next.get() == 2);
}

TEST_CASE("a command of a later version is refused until the version is raised") {
  test::temporary_directory directory;
  auto options = with_snapshots();
  options.data_directory = directory.path();
  {
    local_cluster first{machine<counter>("counter").command<value>("value"), 3, options};
    first[0].client().call_words({"value"}).get();
  }
  local_cluster cluster{machine<counter>("counter").command<value>("value").command<add>("add", since{2}), 3, options};
  CHECK_THROWS_AS(cluster[0].client().call(add{1}).get(), not_performed);
  CHECK(cluster[0].raise_version().starts_with("version 2 "));
  CHECK(cluster[1].client().call(add{1}).get() == 1);
}

TEST_CASE("a subscriber resumes on another node and after restarts, within the kept notifications") {
  local_cluster cluster{counting.keep_notifications(4096), 3, with_snapshots()};
  auto client = cluster[0].client();
  auto start = client.read_with_position(value{}).get();
  auto running = client.subscribe<changed>();
  for (int i = 0; i < 300; ++i)
    client.call(add{1}).get();
  auto all = take(running, 300);
  for (size_t i = 0; i < all.size(); ++i)
    REQUIRE(all[i].value.total == static_cast<int64_t>(i + 1));
  for (size_t i = 0; i < 3; ++i)
    cluster.stop(i);
  CHECK(running.begin() == running.end());
  cluster.start(1);
  auto resumed = cluster[1].client().subscribe<changed>(all[289].position);
  cluster.start(2);
  CHECK(take(resumed, 10).front().value.total == 291);
  CHECK_THROWS_AS(take(cluster[1].client().subscribe<changed>(start.position), 1), truncated);

  auto [total, now] = cluster[1].client().read_with_position(value{}).get();
  auto later = cluster[2].client().subscribe<changed>(now);
  cluster[1].client().call(add{7}).get();
  CHECK(take(later, 1).front().value.total == total + 7);
  auto waiting = later.next();
  later.close();
  CHECK_THROWS_AS(later.next().get(), stopped);
}

TEST_CASE("a position of another history gets an error, also if it lies ahead") {
  std::vector<positioned<changed>> old;
  {
    local_cluster cluster{counting, 1, with_snapshots()};
    for (int i = 0; i < 20; ++i)
      cluster[0].client().call(add{1}).get();
    old = take(cluster[0].client().subscribe<changed>({}), 20);
  }
  local_cluster cluster{counting, 1, with_snapshots()};
  auto client = cluster[0].client();
  for (int i = 0; i < 5; ++i)
    client.call(add{2}).get();
  CHECK_THROWS_AS(take(client.subscribe<changed>(old.front().position), 1), unknown_position);
  CHECK_THROWS_AS(take(client.subscribe<changed>(old.back().position), 1), unknown_position);
}

TEST_CASE("a singleton moves when its node is lost, and its stale token is refused") {
  local_cluster cluster{counting, 3, with_snapshots()};
  auto client = cluster[2].client();
  client.call(add{0}).get();
  std::promise<int64_t> first_token, second_token;
  std::promise<void> may_continue;
  std::promise<std::shared_future<void>> stale_call;
  auto first = cluster[0].singleton("job", {2s}, [&, once = true](tenure& held) mutable {
    if (!std::exchange(once, false))
      return;
    client.call(add{1}, held).get();
    first_token.set_value(held.fencing_token());
    awaited(may_continue); // As if the process were paused.
    stale_call.set_value(std::async(std::launch::deferred, [call = client.call(add{100}, held)] { call.get(); }));
  });
  auto token = awaited(first_token);
  auto second = cluster[1].singleton("job", {2s}, [&, once = true](tenure& held) mutable {
    if (std::exchange(once, false))
      second_token.set_value(first.is_active() ? 0 : held.fencing_token());
    held.wait_for(no_timeout);
  });
  cluster.stop(0);
  CHECK(awaited(second_token) > token);
  may_continue.set_value();
  CHECK_THROWS_AS(awaited(stale_call).get(), stale_token);
  const tenure unaware{"job", token, 1h, [] { return 0s; }}; // Only the replicas can refuse this one.
  CHECK_THROWS_AS(client.call(add{100}, unaware).get(), stale_token);
  CHECK(client.call(value{}).get() == 1);
}

TEST_CASE("a client at its limit does not keep a singleton from starting") {
  auto options = with_snapshots();
  options.client.max_calls = 0;
  local_cluster cluster{counting, 1, options};
  std::promise<void> started;
  auto job = cluster[0].singleton("job", {1h}, [&, move_only = std::make_unique<int>()](tenure&) { started.set_value(); });
  CHECK_NOTHROW(awaited(started));
}

TEST_CASE("a singleton works with a state machine class, and a clean stop does not wait for the ttl") {
  local_cluster cluster{test::with_strings(), 3, with_snapshots()};
  std::promise<void> started[2];
  auto start = [&](size_t node) {
    return cluster[node].singleton("job", {1h}, [&, node](tenure& held) {
      cluster[node].client().call_words({"INCR", "tenures"}, held).get();
      started[node].set_value();
      held.wait_for(no_timeout);
    });
  };
  auto first = start(0);
  awaited(started[0]);
  auto second = start(1);
  first.stop();
  awaited(started[1]);
  CHECK(cluster[2].client().query_words({"GET", "tenures"}).get().text == "2");
}

TEST_CASE("every wait of a singleton ends with its tenure, also without a majority") {
  auto options = with_snapshots();
  options.client.timeout = no_timeout;
  local_cluster cluster{counting, 3, options};
  auto client = cluster[0].client();
  client.call(add{0}).get();
  std::promise<void> started, is_alone, turns[2], has_sent;
  auto job = cluster[0].singleton("job", {1h}, [&](tenure& held) {
    started.set_value();
    awaited(is_alone);
    auto write = client.call(add{1}, held), read = client.call(value{}, held);
    for (auto& turn : turns) { // The loop sends the calls at the end of the first turn, at the latest.
      client.call(value{}, 0s).then([&turn](auto&) { turn.set_value(); });
      awaited(turn);
    }
    has_sent.set_value();
    CHECK_THROWS_AS(write.get(), outcome_unknown);
    CHECK_THROWS_AS(read.get(), error);
    CHECK_THROWS_AS(client.call(add{1}).get(), outcome_unknown);
    auto unanswered = client.call(value{});
    CHECK(unanswered.wait_for(no_timeout) == wait_status::tenure_ended);
    CHECK_FALSE(unanswered.is_ready());
    CHECK_THROWS_AS(client.subscribe<changed>(), outcome_unknown);
  });
  awaited(started);
  cluster.stop(1);
  cluster.stop(2);
  is_alone.set_value();
  awaited(has_sent);
  job.stop();
}

TEST_CASE("waits end while a command blocks the node's thread") {
  static std::promise<void> has_started, may_return;
  struct blocking {
    int64_t total = 0;
    int64_t query(value) const { return total; }
    void apply(const add& x) {
      if ((total += x.amount) == 1) {
        has_started.set_value();
        awaited(may_return);
      }
    }
  };
  std::promise<std::thread::id> callback_thread;
  local_cluster cluster{machine<blocking>("blocking").command<add>("add").command<value>("value"), 1, with_snapshots()};
  auto client = cluster[0].client();
  client.call(add{0}).get();
  auto sent = client.call(add{1}, 4s);
  awaited(has_started);
  auto unsent = client.call(add{100}, 1ms);
  unsent.then([&](auto&) { callback_thread.set_value(std::this_thread::get_id()); });
  auto read = client.call(value{}, 1ms);
  CHECK(cluster[0].status().why_not_ready == "the node does not answer");
  CHECK_THROWS_AS(sent.get(), outcome_unknown);
  CHECK_THROWS_WITH_AS(unsent.get(), doctest::Contains{"blocks"}, not_performed);
  CHECK_THROWS_AS(read.get(), outcome_unknown);
  may_return.set_value();
  CHECK(awaited(callback_thread) != std::this_thread::get_id());
  CHECK(client.call(value{}).get() == 1);
  CHECK_THROWS_AS(sent.get(), outcome_unknown);
}

TEST_CASE("an error of the state machine is a command_error, although its text looks like a refusal") {
  struct echoes_errors : state_machine {
    machine_traits traits() override { return {.commands = specs}; }
    void apply(arguments command, reply result, context&) override { result.error(std::string{command[1]}); }
    void query(arguments command, reply result, const context&) const override { result.error(std::string{command[1]}); }
    void snapshot(const chunk_writer&) const override {}
    void restore(const chunk_reader&, uint16_t) override {}

    const std::array<command_spec, 2> specs{{{"write", 2, command_spec::write}, {"read", 2, command_spec::read}}};
  };
  auto known = with_gateway();
  known.add(state_machine_definition{"echo", "", {}, [](auto&, auto) { return std::make_unique<echoes_errors>(); }});
  known.set_default_machine("echo");
  local_cluster cluster{known, 1};
  auto client = cluster[0].client();
  for (std::string text : {"ERR wrong number of arguments for 'mset' command", "ERR unknown command 'x'", "INTERRUPTED no",
                           "ERR the command was performed", reserved::stale_error, engine_released_error}) {
    CHECK_THROWS_AS(client.call_words({"write", text}).get(), command_error);
    CHECK_THROWS_AS(client.query_words({"read", text}).get(), command_error);
  }
  CHECK_THROWS_AS(client.call_words({"write"}).get(), not_performed);
  CHECK_THROWS_AS(client.query_words({"other"}).get(), not_performed);
}

TEST_CASE("a command without words fails like any other wrong command") {
  local_cluster cluster{counting, 1};
  auto call = cluster[0].client().call_words({});
  CHECK_THROWS_AS(call.get(), not_performed);
}

namespace {

struct sum_in_steps {
  bool is_in_catch_block;
};

struct pausing {
  static int64_t sum() {
    static thread_local std::vector<int64_t> buffer;
    buffer.clear();
    for (int i = 0; i < 100; ++i) {
      buffer.push_back(4);
      step::pause();
    }
    return std::ranges::fold_left(buffer, int64_t{0}, std::plus{});
  }
  int64_t apply(const sum_in_steps& command) {
    if (!command.is_in_catch_block)
      return total += sum();
    try {
      throw std::vector<int64_t>(1000, 1);
    } catch (const std::vector<int64_t>& thrown) {
      auto added = sum();
      return total += added * thrown.back();
    }
  }
  int64_t query(const value&) const { return total; }

  int64_t total = 0;
};

} // namespace

TEST_CASE("replicas in one process share neither thread_local variables nor caught exceptions while a command pauses") {
  local_cluster cluster{machine<pausing>("pausing").command<sum_in_steps>("sum").command<value>("value"), 3};
  for (size_t i = 1; i <= 12; ++i)
    CHECK(cluster[i % 3].client().call(sum_in_steps{i % 2 == 0}).get() == static_cast<int64_t>(400 * i));
  for (size_t i = 0; i < 3; ++i)
    CHECK(cluster[i].client().call(value{}).get() == 4800);
}

} // namespace synod::embedding_test
