#include "apps/library/embedding/embedded_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::embedding_test {

namespace {

/// One node with three groups. Its address has a host of its own, so that the consecutive ports are free.
struct groups_on_ports {
  groups_on_ports() {
    auto id = ::getpid();
    std::ofstream{file} << fmt::format("cluster = \"test\"\nauto-bootstrap = true\ngroups = 3\n[[node]]\nname = \"a\"\n"
                                       "address = \"127.{}.{}.{}:7300\"\nroles = [\"replica\", \"leader\", \"acceptor\"]\n"
                                       "[acceptor]\nsegment-size = \"64KiB\"\n",
                                       100 + (id >> 16), id >> 8 & 255, id & 255);
  }

  test::temporary_directory directory;
  std::filesystem::path file = directory.path() / "cluster.conf";
  node_options options{{}, file, "a", directory.path() / "a"};
};

std::vector<int64_t> totals(const group_clients<counter>& clients) {
  std::vector<int64_t> all;
  for (auto& group : clients.all())
    all.push_back(group.call(value{}, patience).get());
  return all;
}

} // namespace

TEST_CASE("local groups have separate states, which another number of groups cannot use") {
  test::temporary_directory directory;
  const local_cluster_options options{{}, directory.path(), {}, "[acceptor]\nsegment-size = \"64KiB\""};
  {
    local_groups groups{counting, 2, 3, options};
    groups.clients().of("foo").call(add{5}, patience).get(); // The hash slot is 12182.
    groups[1].stop(0);
    CHECK(totals(groups.clients(1)) == std::vector<int64_t>{0, 5});
    CHECK_THROWS_AS(groups.clients()[2], std::out_of_range);
  }
  for (unsigned count : {0, 1, 3, 65})
    CHECK_THROWS_AS(local_groups(counting, count, 3, options), start_error);
  CHECK(totals(local_groups{counting, 2, 3, options}.clients()) == std::vector<int64_t>{0, 5});
}

TEST_CASE_FIXTURE(groups_on_ports, "a process reaches the groups that other processes start later") {
  CHECK_THROWS_AS(node(counting, options), start_error);
  CHECK_THROWS_AS(connect_groups(file, counting, {.timeout = 50ms}), start_error);
  options.group = 1;
  node_groups first{counting, options};
  CHECK(first.hosted_groups() == std::vector{1u});
  CHECK_THROWS_AS(first.group(0), std::out_of_range);
  auto early = first.clients()[0].call(add{1}, patience);
  auto outside = connect_groups(file, counting, {.timeout = patience});
  CHECK(outside[1].call(add{2}, patience).get() == 2);
  options.group = 0;
  node second{counting, options};
  CHECK(early.get() == 1);
  CHECK_THROWS_AS(connect(file, counting), start_error);
  CHECK(connect(file, counting, {.group = 1}).call(value{}, patience).get() == 2);
}

TEST_CASE_FIXTURE(groups_on_ports, "if one group cannot start, the others release their ports and directories") {
  auto only_one = options;
  only_one.group = 2;
  {
    node other{counting, only_one};
    CHECK_THROWS_AS(node_groups(counting, options), start_error);
  }
  CHECK(totals(node_groups{counting, options}.clients()).size() == 3);
}

TEST_CASE_FIXTURE(groups_on_ports, "the function of a singleton may stop all groups") {
  node_groups subject{counting, options};
  std::promise<void> has_stopped;
  auto job = subject.clients()[1].singleton("job", {}, [&](tenure&) {
    subject.stop();
    has_stopped.set_value();
  });
  awaited(has_stopped);
  subject.wait();
  CHECK(subject.hosted_groups().empty());
}

TEST_CASE("a cluster file without groups counts as one group") {
  test::temporary_directory directory;
  node_groups alone{counting, {{}, {}, {}, directory.path()}};
  CHECK(alone.clients().of("key").call(add{1}, patience).get() == 1);
  CHECK(alone.status().members.size() == 1);
  CHECK(std::filesystem::exists(directory.path() / "identity"));
}

TEST_CASE_FIXTURE(groups_on_ports, "a fatal error names its group, calls the handler once, and stops all groups") {
  struct explode {};
  struct fragile : counter {
    using counter::apply;
    auto fields() { return std::tie(total); }
    void apply(explode) { throw std::bad_alloc{}; }
  };
  std::promise<std::string> reason;
  options.on_fatal = [&](const std::string& why) { reason.set_value(why); };
  node_groups subject{machine<fragile>("fragile").command<add>("add").command<explode>("explode"), options};
  CHECK_THROWS_AS(subject.clients()[2].call(explode{}, patience).get(), outcome_unknown);
  CHECK(awaited(reason).starts_with("group 2: replica: slot "));
  CHECK_THROWS_AS(subject.wait(), error);
  CHECK_THROWS_AS(subject.clients()[0].call(add{1}).get(), stopped);
  CHECK_THROWS_AS(subject.status(), stopped);
}

} // namespace synod::embedding_test
