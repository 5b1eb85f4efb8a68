#include "apps/library/embedding/cluster_in_code.hpp"

#include <doctest/doctest.h>

namespace synod::embedding_test {

TEST_CASE_FIXTURE(cluster_in_code,
                  "a program grows its cluster from one node, moves the leader, and heals the wiped first node") {
  std::optional<node<counter>> a{std::in_place, counting, options("a")};
  CHECK(has(status_when(*a, [](auto& status) { return has(status.why_not_ready, "bootstrap it"); }).why_not_ready,
            "the node's settings"));
  CHECK(a->bootstrap() == "cluster 'shop' is bootstrapped");
  a->client().call(add{5}).get();
  CHECK(error_of<not_performed>([&] { a->bootstrap(); }) == "cluster 'shop' exists; nothing was changed");

  std::optional<node<counter>> b{std::in_place, counting, options("ba")};
  auto waiting = status_when(*a, [](auto& status) { return !status.joiners.empty() && status.joiners[0].has_caught_up; });
  CHECK((waiting.joiners.size() == 1 && waiting.joiners[0].name == "b" && waiting.slot > 1));
  CHECK(error_of<not_performed>([&] { b->add_node(listed('b')); }).starts_with("only a member with a replica can add a node"));
  CHECK(a->add_node(listed('b')) == "node b at " + listed('b').address + " is a member");
  a->add_node(listed('b'));
  node c{counting, options("cb")};
  b->add_node(listed('c'));
  CHECK(c.lead() == "node c leads");
  auto grown = status_when(*a, [](auto& status) { return status.leader == "c" && status.lag == 0ms && status.problems.empty(); });
  CHECK((grown.members.size() == 3 && grown.joiners.empty()));
  CHECK(has(c.metrics(), "synod_replica_slot_out{node=\"c\"}"));

  b.emplace(counting, options("b")); // The directory knows the members.
  CHECK(connect(list_of("b"), counting, {.timeout = patience}).call(add{1}, patience).get() == 6);

  a.reset();
  std::filesystem::remove_all(options("a").data_directory);
  a.emplace(counting, options("a"));
  CHECK(has(error_of<not_performed>([&] { c.add_node(listed('a')); }), "node a has not found this cluster"));
  a.emplace(counting, options("ac"));
  CHECK_THROWS_AS(a->bootstrap(), not_performed);
  status_when(*a, [](auto& status) { return status.is_ready_for_writes && status.failures_tolerated == 1; });
  CHECK(a->client().call(value{}).get() == 6);
  CHECK_FALSE(free.log->has("quoted"));
  CHECK_FALSE(free.log->has("instead of the cluster file"));
}

TEST_CASE_FIXTURE(cluster_in_code, "a bootstrap waits for all listed nodes, and makes them members") {
  auto impatient = options("ab");
  impatient.client.timeout = 1ms;
  node a{counting, impatient};
  CHECK(has(error_of<not_performed>([&] { a.bootstrap(); }), "node b at " + listed('b').address + " is unreachable"));
  node b{counting, options("ba")};
  b.bootstrap();
  CHECK(a.status().members.size() == 2);
}

TEST_CASE_FIXTURE(cluster_in_code, "a node that cannot be added gets an error that says why, and both nodes keep their data") {
  node a{counting, options("a")}, b{counting, options("b")};
  for (auto* one : {&a, &b}) {
    one->bootstrap();
    one->client().call(add{one == &a ? 1 : 2}).get();
  }
  auto refusal = [&](cluster_node added) { // The node waits some seconds for each newcomer.
    return std::async(std::launch::async, [&a, added] { return error_of<not_performed>([&] { a.add_node(added); }); });
  };
  auto with_data = refusal(listed('b')), absent = refusal(listed('c')), misnamed = refusal({"x", listed('b').address});
  CHECK(refusal({"b", "7301"}).get() == "cluster_node::address: expected HOST:PORT, found '7301'");
  CHECK(has(with_data.get(), "start it empty"));
  CHECK(absent.get().starts_with("cluster_node::address: no node of this cluster answers at " + listed('c').address));
  CHECK(misnamed.get().starts_with("cluster_node::name: expected 'b'"));
  CHECK((a.client().call(value{}).get() == 1 && b.client().call(value{}).get() == 2));
}

TEST_CASE_FIXTURE(cluster_in_code, "an error in the cluster's options names the field, and creates no directory") {
  auto check_error = [&](std::string_view start, const std::function<void(node_options&, cluster_options&)>& change) {
    auto given = options("ab");
    change(given, *given.cluster);
    auto text = error_of<start_error>([&] { node{counting, given}; });
    INFO(text);
    CHECK((text.starts_with(start) && !has(text, "quoted") && !std::filesystem::exists(given.data_directory)));
  };
  check_error("cluster_options::name: ", [](auto&, auto& cluster) { cluster.name = "x\"\nauto-bootstrap = true #"; });
  check_error("cluster_options::nodes: is empty", [](auto&, auto& cluster) { cluster.nodes.clear(); });
  check_error("cluster_options::nodes[1]: node 'a' is a duplicate: first defined in cluster_options::nodes[0]",
              [](auto&, auto& cluster) { cluster.nodes[1].name = "a"; });
  check_error("cluster_options::nodes[1]: key 'address'", [](auto&, auto& cluster) { cluster.nodes[1].address = "host"; });
  check_error("cluster_options::nodes[1]: key 'address'",
              [](auto&, auto& cluster) { cluster.nodes[1].address = cluster.nodes[0].address; });
  check_error("cluster_options::nodes[0]: ", [](auto&, auto& cluster) { cluster.nodes[0].listen = "\xff"; });
  check_error("cluster_options::nodes[0]: unknown role", [](auto&, auto& cluster) { cluster.nodes[0].roles = {"lead\ner"}; });
  check_error("cluster_options::nodes[1]: key 'address': node 'b': others can reach", [](auto&, auto& cluster) {
    cluster.secrets.clear();
    cluster.nodes[1].address = "192.0.2.1:7301";
  });
  check_error("cluster_options::settings, line 2: unknown key",
              [](auto&, auto& cluster) { cluster.settings = "[leader]\nx = 1"; });
  check_error("cluster_options::settings: auto-bootstrap",
              [](auto&, auto& cluster) { cluster.settings = "auto-bootstrap = true"; });
  check_error("cluster_options::secrets[1]: expected 16", [](auto&, auto& cluster) { cluster.secrets.push_back("quoted"); });
  check_error("cluster_options::secrets[0]: expected a text", [](auto&, auto& cluster) { cluster.secrets[0] += '\n'; });
  check_error("cluster_options::secrets: expected either", [](auto& given, auto&) { given.secret_file = "secret"; });
  check_error("node_options: expected either", [](auto& given, auto&) { given.config_file = "cluster.conf"; });
  check_error("unknown node 'c': cluster_options::nodes has a, b", [](auto& given, auto&) { given.name = "c"; });
  CHECK_FALSE(has(to_string(list_of("ab")), "quoted"));
}

TEST_CASE_FIXTURE(cluster_in_code, "a node follows the level of the program's logger") {
  free.logger->set_level(spdlog::level::off);
  node a{counting, options("a")};
  a.bootstrap();
  CHECK_FALSE(free.log->has("\n"));
  free.logger->set_level(spdlog::level::debug);
  status_when(a, [&](auto&) {
    a.client().call(add{1}).get();
    a.backup(free.directory.path() / std::to_string(a.status().slot));
    return free.log->has("a backup of the cluster is complete");
  });
}

TEST_CASE_FIXTURE(cluster_in_code, "a node that gets another id while it waits for its cluster can read locally") {
  auto directory = options("ba").data_directory, copy = free.directory.path() / "copy";
  std::optional<node<counter>> b{std::in_place, counting, options("ba")};
  b.reset();
  std::filesystem::copy(directory, copy, std::filesystem::copy_options::recursive);
  node a{counting, options("a")};
  a.bootstrap();
  node c{counting, options("ca")};
  b.emplace(counting, options("ba"));
  status_when(a, [](auto& status) { return std::ranges::count(status.joiners, true, &node_status::joiner::has_caught_up) == 2; });
  for (auto name : {'b', 'c'})
    a.add_node(listed(name));
  a.client().call(add{5}).get();
  b.reset();
  std::filesystem::remove_all(directory);
  std::filesystem::rename(copy, directory);
  b.emplace(counting, options("ba"));
  status_when(*b, [](auto& status) { return status.is_ready; });
  CHECK(b->read_local(value{}).get().value == 5);
}

TEST_CASE_FIXTURE(cluster_in_code, "a bootstrap names the nodes that the first node's list lacks") {
  node a{counting, options("a")}, b{counting, options("ba")};
  CHECK(b.bootstrap().ends_with("node b needs add_node(), because the list of node a lacks it"));
}

TEST_CASE_FIXTURE(cluster_in_code, "a joiner that is asked to lead reports that it is not a member") {
  node a{counting, options("a")}, b{counting, options("ba")};
  a.bootstrap();
  status_when(b, [](auto& status) { return !status.members.empty(); });
  CHECK(error_of<not_performed>([&] { b.lead(); }) == "node b is not a member, so it cannot lead");
}

TEST_CASE_FIXTURE(cluster_in_code, "a bootstrap is refused if several nodes come first in their own lists") {
  node a{counting, options("abc")}, b{counting, options("b")}, c{counting, options("c")};
  CHECK(
    has(error_of<not_performed>([&] { a.bootstrap(); }), "the first node is a in the list of node a, but b in that of node b"));
  for (auto* one : {&a, &b, &c})
    CHECK(one->status().members.empty());
}

TEST_CASE_FIXTURE(cluster_in_code,
                  "a wiped node that a member still dials takes part in no bootstrap, even just after its start") {
  std::optional<node<counter>> a{std::in_place, counting, options("a")};
  a->bootstrap();
  node b{counting, options("ba")};
  status_when(*a, [](auto& status) { return !status.joiners.empty(); });
  a->add_node(listed('b'));
  a.reset();
  std::filesystem::remove_all(options("a").data_directory);
  status_when(b, [](auto& status) { return std::ranges::contains(status.problems, "no-majority", &node_status::problem::code); });
  a.emplace(counting, options("a")); // By now, b dials with its longest pause.
  auto refusal = "node a: node b at " + listed('b').address + " runs this cluster";
  auto own = std::async(std::launch::async, [&] { return error_of<not_performed>([&] { a->bootstrap(); }); });
  node c{counting, options("ca")};
  CHECK(error_of<not_performed>([&] { c.bootstrap(); }).starts_with(refusal));
  CHECK(own.get().starts_with(refusal));
  CHECK(a->status().members.empty());
}

TEST_CASE_FIXTURE(cluster_in_code, "a bootstrap with unequal lists is refused at once, and names them") {
  node a{counting, options("abc")}, b{counting, options("ba")}, c{counting, options("cab")};
  CHECK(has(error_of<not_performed>([&] { a.bootstrap(); }), "nodes a and b have different lists or settings"));
  CHECK(has(error_of<not_performed>([&] { b.bootstrap(); }), "nodes a and b have different lists or settings"));
}

TEST_CASE_FIXTURE(cluster_in_code, "only a member holds a singleton, and a removed directory does not start") {
  node a{counting, options("a")};
  a.bootstrap();
  std::optional<node<counter>> b{std::in_place, counting, options("ba")};
  auto job = b->singleton("job", {}, [](tenure& held) { held.wait_for(std::chrono::hours{1}); });
  status_when(a, [](auto& status) { return !status.joiners.empty() && status.joiners[0].has_caught_up; });
  for (int i = 0; i < 100; ++i)
    b->client().call(add{1}).get();
  CHECK_FALSE(job.is_active());
  a.add_node(listed('b'));
  status_when(a, [&](auto&) { return job.is_active(); });
  a.remove_node("b");
  b->wait();
  CHECK_FALSE(job.is_active());
  b.reset();
  auto refusal = error_of<start_error>([&] { b.emplace(counting, options("ba")); });
  CHECK((has(refusal, "node 'b' was removed from the cluster") && has(refusal, "and add it") && !has(refusal, "restore")));
}

TEST_CASE_FIXTURE(cluster_in_code, "a witness restarts with a list that names only itself") {
  auto as_witness = [&](std::string_view names) {
    auto made = options(names);
    made.cluster->nodes.front().roles = {"acceptor"};
    return made;
  };
  std::optional<node<counter>> b{std::in_place, counting, as_witness("b")};
  CHECK(has(error_of<not_performed>([&] { b->bootstrap(); }), "no node has the role 'leader'"));
  node a{counting, options("a")};
  a.bootstrap();
  b.emplace(counting, as_witness("ba"));
  status_when(a, [](auto& status) { return !status.joiners.empty(); });
  a.add_node(as_witness("b").cluster->nodes.front());
  status_when(*b, [](auto& status) { return status.members.size() == 2; });
  b.emplace(counting, as_witness("b"));
  CHECK(b->client().call(add{1}).get() == 1);
}

} // namespace synod::embedding_test
