#include "apps/library/embedding/cluster_in_code.hpp"

#include <doctest/doctest.h>

#include <deque>

namespace synod::embedding_test {

namespace {

struct life : cluster_in_code {
  node_options seeded(char name, char seed) const {
    auto made = options({&name, 1});
    made.cluster.value().seeds = {"localhost:" + std::to_string(free.ports.at(static_cast<size_t>(seed - 'a')))};
    return made;
  }

  node_options origin_options() const {
    node_options made;
    made.data_directory = free.directory.path() / "origin";
    return made;
  }

  /// Returns a backup of a counter with the total 5.
  std::filesystem::path make_backup() const {
    auto file = free.directory.path() / "counter.backup";
    const node alone{counting, origin_options()};
    alone.client().call(add{5}, patience).get();
    alone.backup(file);
    return file;
  }

  /// Starts a, b and c with the total 5. A restore saves the wait of a bootstrap.
  void start_three() {
    restore(counting, seeded('a', 'b'), {make_backup()});
    nodes.emplace_back(counting, seeded('a', 'b'));
    for (auto name : {'b', 'c'}) {
      status_when(nodes.emplace_back(counting, seeded(name, 'a')), [](auto& status) { return !status.members.empty(); });
      nodes[0].add_node(listed(name));
    }
  }

  std::string refusal_of(const node_options& given, const std::vector<std::filesystem::path>& sources,
                         const restore_options& how = {}) const {
    return error_of<start_error>([&] { restore(counting, given, sources, how); });
  }

  std::deque<node<counter>> nodes;
};

void poll_until(const std::function<bool()>& holds) {
  for (auto end = std::chrono::steady_clock::now() + patience; !holds(); std::this_thread::sleep_for(100ms))
    REQUIRE(std::chrono::steady_clock::now() < end);
}

} // namespace

TEST_CASE_FIXTURE(life, "a restored node with a seed serves reads, and refuses writes until it has a second acceptor") {
  auto report = restore(counting, seeded('b', 'a'), {make_backup()});
  CHECK((has(report.backup, "of cluster 'local'") && report.slot_out > 1 && report.gaps.empty()));
  const node b{counting, seeded('b', 'a')};
  CHECK(b.client().call(value{}).get() == 5);
  CHECK(has(error_of<error>([&] { b.client().call(add{1}).get(); }), "only one acceptor"));
}

TEST_CASE_FIXTURE(life, "a restore names the wrong field, and changes nothing") {
  auto backup = make_backup();
  auto target = options("a");
  CHECK(refusal_of(target, {}).starts_with("sources: expected"));
  CHECK(has(refusal_of(target, {backup, backup}), "one backup at a time"));
  CHECK(has(refusal_of(target, {backup}, {.past_gaps = true}), "need logs"));
  CHECK(has(refusal_of(target, {free.directory.path() / "absent"}), "absent"));
  auto other = error_of<start_error>([&] { restore(machine<counter>("other").command<add>("add"), target, {backup}); });
  CHECK((other.starts_with("sources: ") && has(other, "state machine 'counter'")));
  auto witness = options("ab");
  witness.cluster.value().nodes[0].roles = {"leader"};
  CHECK(refusal_of(witness, {backup}).starts_with("node_options::name: "));
  CHECK_FALSE(exists(target.data_directory));

  auto origin = free.directory.path() / "origin";
  {
    const node running{counting, origin_options()};
    CHECK(has(refusal_of(target, {origin}), "another process uses"));
    const node waiting{counting, target};
    CHECK(refusal_of(target, {backup}).starts_with("node_options::data_directory: "));
  }
  restore(counting, target, {backup});
  auto refusal = refusal_of(target, {origin});
  CHECK((refusal.starts_with("node_options::data_directory: ") && has(refusal, "is not empty")));
  CHECK(node{counting, target}.client().call(value{}).get() == 5);
}

TEST_CASE_FIXTURE(life, "a restore stops at a gap until the caller consents") {
  restore(counting, options("a"), {make_backup()});
  node{counting, options("a")}.client().call(value{}).get();
  auto origin = free.directory.path() / "survivor";
  rename(options("a").data_directory, origin);
  remove_all(origin / "acceptor");
  try {
    restore(counting, options("a"), {origin});
    FAIL("the restore has passed a gap");
  } catch (const gap_error& why) {
    CHECK(why.report().gaps.at(0).what == restore_gap::kind::damage);
  }
  CHECK_FALSE(exists(options("a").data_directory / "identity"));
  CHECK(restore(counting, options("a"), {origin}, {.past_gaps = true}).gaps.size() == 1);
  CHECK(node{counting, options("a")}.client().call(value{}).get() == 5);
}

TEST_CASE_FIXTURE(life, "a bootstrap needs the answer of each seed, which may be the node itself") {
  auto own = seeded('a', 'b');
  own.client.timeout = 1s;
  {
    const node a{counting, own};
    CHECK(has(error_of<not_performed>([&] { a.bootstrap(); }), "a cluster may exist there"));
  }
  CHECK(node{counting, seeded('a', 'a')}.bootstrap() == "cluster 'shop' is bootstrapped");
}

TEST_CASE_FIXTURE(life, "a malformed seed is refused by its field") {
  auto refusal = [&](std::vector<std::string> seeds, bool has_secret = true) {
    auto given = options("a");
    given.cluster.value().seeds = std::move(seeds);
    given.cluster.value().secrets.resize(has_secret ? 1 : 0);
    return error_of<start_error>([&] { const node a{counting, given}; });
  };
  CHECK(refusal({"localhost:1", "keeper"}) == R"(cluster_options::seeds[1]: expected HOST:PORT, found "keeper")");
  CHECK(has(refusal({"keeper.invalid:7301"}, false), "seeds[0]: the cluster has no secret"));
  CHECK(has(refusal(std::vector<std::string>(65, "localhost:1")), "at most 64"));
}

TEST_CASE_FIXTURE(life, "a program asks whether a node may stop, compares the states, and lets its leader step down") {
  start_three();
  auto outside =
    connect(cluster_options{.name = "shop", .nodes{}, .secrets = {secret}, .seeds = {listed('c').address}}, counting);
  CHECK(outside.call(add{1}).get() == 6);
  auto compared = nodes[1].compare_states();
  CHECK((compared.problems.empty() && compared.replicas.size() == 3 && compared.slot_out > 1));
  auto status = nodes[1].status();
  CHECK((status.release == release_version && status.version == cluster_version{rules_versions.newest, 1}));
  CHECK(status.newest_version == status.version);
  poll_until([&] { return !nodes[2].why_not_stop() && nodes[2].cluster_problems().empty(); });

  nodes[2].lead();
  CHECK(nodes[0].step_down() == "node c leads");
  auto result = nodes[2].step_down();
  CHECK((result == "node a leads" || result == "node b leads"));
  nodes[2].stop();
  CHECK(outside.call(add{1}).get() == 7);
  CHECK(has(nodes[0].why_not_stop().value_or(""), "node c does not answer"));
  CHECK(std::ranges::contains(nodes[0].cluster_problems(), "c", &node_status::problem::node));
  CHECK_THROWS_AS(nodes[2].why_not_stop(), stopped);
}

TEST_CASE_FIXTURE(life, "new secrets exclude the old one without a restart") {
  start_three();
  const std::string newer = "a secret that is newer";
  CHECK(error_of<not_performed>([&] { nodes[0].set_secrets({}); }).starts_with("secrets: is empty"));
  CHECK(error_of<not_performed>([&] { nodes[0].set_secrets({newer, "short"}); }).starts_with("secrets[1]: "));
  for (auto& secrets : {std::vector{secret, newer}, {newer, secret}, {newer}})
    for (auto& one : nodes) {
      one.set_secrets(secrets);
      one.client().call(add{1}).get();
    }
  CHECK(nodes[0].compare_states().problems.empty());
  CHECK_THROWS_AS(connect(list_of("a"), counting), start_error);
  secret = newer;
  CHECK(connect(list_of("a"), counting).call(value{}).get() == 14);
}

TEST_CASE_FIXTURE(life, "a node without secrets gets none while it runs") {
  auto plain = options("a");
  plain.cluster.value().secrets.clear();
  CHECK(has(error_of<not_performed>([&] { node{counting, plain}.set_secrets({secret}); }), "has started without"));
}

TEST_CASE("a local read that waits for a write's position has that write on every node") {
  const local_cluster nodes{counting, 3};
  for (size_t index = 0; index < nodes.size(); ++index)
    poll_until([&] { return error_of<not_performed>([&] { nodes[index].read_local(value{}).get(); }) == "no error"; });
  for (size_t round = 1; round <= 90; ++round) {
    auto written = nodes[round % 3].client().write_with_position(add{1}).get();
    auto read = nodes[round / 3 % 3].read_local(value{}, written.position).get();
    CHECK((read.value == written.value && read.position >= written.position));
  }
  CHECK_THROWS_AS(nodes[0].client().write_with_position(add{-1}).get(), command_error);

  auto now = nodes[0].client().read_with_position(value{}).get().position;
  auto expiring = nodes[1].read_local(value{}, position{now.slot + 30}, 20ms);
  auto later = nodes[1].read_local(value{}, position{now.slot + 40, 1});
  auto never = nodes[1].read_local(value{}, position{UINT64_MAX, 1}, 20ms);
  CHECK_THROWS_AS(expiring.get(), not_performed);
  CHECK_THROWS_AS(never.get(), not_performed);
  for (int i = 0; i < 41; ++i)
    nodes[0].client().call(add{1}).get();
  CHECK(later.get().position.slot > now.slot + 40);
}

} // namespace synod::embedding_test
