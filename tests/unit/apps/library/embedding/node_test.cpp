#include "apps/library/embedding/embedded_fixture.hpp"

#include "synod/actors/role/definition.hpp"
#include "synod/apps/library/process/built_in.hpp"

#include <doctest/doctest.h>

#include <csignal>

namespace synod::embedding_test {

namespace {

size_t entries_of(const char* directory) {
  return static_cast<size_t>(std::distance(std::filesystem::directory_iterator{directory}, {}));
}

} // namespace

TEST_CASE("three nodes run in one process next to another actor system, and serve a client that is no member") {
  caf::actor_system_config settings;
  settings.set("scheduler.max-threads", 1);
  caf::actor_system own{settings};
  cluster_on_ports cluster{"abc"};
  std::optional<node<counter>> nodes[3];
  for (size_t i = 0; i < 3; ++i)
    nodes[i].emplace(counting, cluster.options(std::string(1, "abc"[i])));
  auto outside = connect(cluster.file, counting);
  for (auto& started : nodes) // The bootstrap node must not stop before the others know the cluster.
    started->client().call(value{}, patience).get();
  auto changes = outside.subscribe<changed>();
  int64_t total = 0;
  for (size_t i = 0; i < 3; ++i) {
    nodes[i].reset();
    CHECK(outside.call(add{1}, patience).get() == ++total);
    nodes[i].emplace(counting, cluster.options(std::string(1, "abc"[i])));
    CHECK(nodes[i]->client().call(add{1}, patience).get() == ++total);
  }
  for (int64_t next = 1; next <= total;)
    for (auto& change : changes.next().get())
      CHECK(change.value.total == next++);
  CHECK_THROWS_AS(connect(cluster.file, machine<counter>("other")), start_error);
  struct sigaction handler{};
  ::sigaction(SIGHUP, nullptr, &handler);
  CHECK((handler.sa_handler == SIG_DFL || handler.sa_handler == SIG_IGN));
}

TEST_CASE("on_leader names the leading node, and its exception stops no node") {
  cluster_on_ports cluster{"a"};
  auto options = cluster.options("a");
  std::promise<std::string> leader;
  options.on_leader = [&](auto& found) {
    CHECK((found.value().id != 0 && found->under.leader == found->id));
    leader.set_value(found->name);
    throw std::runtime_error{"a mistake"};
  };
  node only{counting, options};
  CHECK(awaited(leader) == "a");
  CHECK(only.client().call(add{1}, patience).get() == 1);
}

TEST_CASE("a node is constructed before the bootstrap, its calls wait, and it can stop meanwhile") {
  cluster_on_ports cluster{"ab"};
  std::optional<node<counter>> a{std::in_place, counting, cluster.options("a")};
  auto abandoned = a->client().call(value{}, patience);
  CHECK(cluster.log->awaits("can bootstrap the cluster; node b at"));
  a.reset();
  CHECK_THROWS_AS(abandoned.get(), stopped);
  a.emplace(counting, cluster.options("a"));
  auto early = a->client().call(add{1}, patience);
  node b{counting, cluster.options("b")};
  CHECK(early.get() == 1);
}

TEST_CASE("a node that cannot start throws, and the process can try again") {
  cluster_on_ports cluster{"a"};
  auto reason = [&](node_options options) -> std::string {
    try {
      return node{counting, std::move(options)}.name();
    } catch (const start_error& why) {
      return std::string{why.is_bad_input() ? "bad input: " : "failure: "} + why.what();
    }
  };
  auto busy = listen_at({"127.0.0.1", cluster.ports[0]}, 1).value();
  CHECK(reason(cluster.options("a")).starts_with("failure: node a: cannot listen"));
  ::close(busy.socket);
  CHECK(reason(cluster.options("z")).starts_with("bad input: unknown node 'z'"));
  CHECK(reason({}).starts_with("bad input: node_options::data_directory is empty"));
  CHECK_THROWS_AS(connect(cluster.file, counting, {.timeout = 50ms}), start_error);
  node running{counting, cluster.options("a")};
  CHECK(reason(cluster.options("a")) != "a");
  CHECK(running.client().call(add{1}).get() == 1);
}

TEST_CASE("any thread may stop a node or drop a client, even while a singleton waits for notifications") {
  cluster_on_ports cluster{"a"};
  node subject{counting, cluster.options("a")};
  std::promise<void> started;
  auto job = subject.singleton("job", {}, [&](tenure&) {
    started.set_value();
    for (auto& batch : subject.client().subscribe<changed>({}))
      static_cast<void>(batch);
  });
  awaited(started);
  std::optional outside = connect(cluster.file, counting, {.timeout = std::chrono::milliseconds::max()});
  CHECK(outside->call(value{}).wait_for(std::chrono::hours::max()) == wait_status::ready);
  auto stopping = std::async(std::launch::async, [&] {
    outside.reset();
    job.stop();
    subject.stop();
  });
  subject.wait();
  CHECK(stopping.wait_for(patience) == std::future_status::ready);
}

TEST_CASE("a node refuses to start if a command that its log may contain has changed") {
  struct add_twice {
    int64_t first, second;
  };
  struct later : counter {
    using counter::apply;
    SYNOD_FIELDS(total)
    void apply(add_twice) {}
  };
  cluster_on_ports cluster{"a"};
  auto none = machine<later>("counter");
  node{counting, cluster.options("a")}.client().call(add{1});
  CHECK_THROWS_AS(node(none, cluster.options("a")), start_error);
  CHECK_THROWS_AS(node(none.command<add_twice>("add"), cluster.options("a")), start_error);
  CHECK_NOTHROW(node(none.command<add>("add").command<add_twice>("twice", since{2}), cluster.options("a")));
  CHECK_NOTHROW(node(counting, cluster.options("a")));
}

TEST_CASE("a client that is no member never takes its session to another cluster") {
  cluster_on_ports cluster{"a"};
  std::optional<node<counter>> subject{std::in_place, counting, cluster.options("a")};
  auto outside = connect(cluster.file, counting);
  CHECK(outside.call(add{1}).get() == 1);
  subject.reset();
  std::filesystem::remove_all(cluster.options("a").data_directory);
  subject.emplace(counting, cluster.options("a"));
  CHECK(subject->client().call(add{5}).get() == 5);
  CHECK_THROWS_WITH_AS(outside.call(value{}, patience).get(), "the cluster was restored or erased; connect again", not_performed);
}

TEST_CASE("a fatal error calls the handler, stops the node, and leaves the process running") {
  struct explode {};
  struct fragile : counter {
    using counter::apply;
    auto fields() { return std::tie(total); }
    void apply(explode) { throw std::bad_alloc{}; }
  };
  cluster_on_ports cluster{"a"};
  auto options = cluster.options("a");
  std::promise<std::string> reason;
  options.on_fatal = [&](const std::string& why) { reason.set_value(why); };
  node subject{machine<fragile>("fragile").command<add>("add").command<explode>("explode"), options};
  CHECK(subject.client().call(add{1}).get() == 1);
  CHECK_THROWS_AS(subject.client().call(explode{}).get(), outcome_unknown);
  CHECK(awaited(reason).starts_with("replica: slot "));
  CHECK_THROWS_AS(subject.wait(), error);
  CHECK_THROWS_AS(subject.client().call(add{1}).get(), stopped);
}

TEST_CASE("many starts and stops of a node leave no threads and no descriptors") {
  auto* wanted = std::getenv("SYNOD_TEST_STARTS");
  const int64_t starts = wanted ? std::atoll(wanted) : 40;
  cluster_on_ports cluster{"a"};
  int64_t total = 0;
  size_t descriptors = 0, threads = 0;
  for (int64_t i = 0; i < starts; ++i) {
    node subject{counting, cluster.options("a")};
    auto job = subject.singleton("job", {}, [](tenure& held) { held.wait_for(no_timeout); });
    if (i % 4 == 0)
      REQUIRE(subject.client().call(add{1}, patience).get() == ++total);
    else if (i % 4 == 1)
      subject.client().call(value{});
    subject.stop();
    if (i == 0)
      std::tie(descriptors, threads) = std::pair{entries_of("/proc/self/fd"), entries_of("/proc/self/task")};
  }
  CHECK(entries_of("/proc/self/fd") <= descriptors);
  CHECK(entries_of("/proc/self/task") <= threads + 8); // Threads that have finished may still be listed.
}

} // namespace synod::embedding_test
