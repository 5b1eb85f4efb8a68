#include "synod/apps/library/restore/surviving_nodes.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/library/errors.hpp"

#include <doctest/doctest.h>

namespace synod::surviving_nodes_test {

namespace {

std::string name_of(node_id id) {
  return std::string(1, static_cast<char>('a' + id - 1));
}

surviving_node node_of(node_id id, uint64_t cluster_id = 100) {
  return {"/" + name_of(id), name_of(id), id, cluster_id};
}

/// Returns the configurations in which `joiner` has replaced node 3.
configurations replaced_by(node_id joiner, uint16_t port = 1) {
  auto member_of = [port](node_id id) { return member{id, name_of(id), "host", port, {"acceptor", "leader", "replica"}}; };
  configurations all{configuration{0, {member_of(1), member_of(2), member_of(3)}}};
  all.add({1, {member_of(1), member_of(2), member_of(joiner)}, {3}}, 300);
  return all;
}

/// Returns the error, or all warnings.
std::string checked(std::vector<surviving_node> nodes) try {
  std::string all;
  for (auto& warning : check_one_cluster(nodes))
    all += warning + "\n";
  return all;
} catch (const start_error& why) {
  return std::string{"error: "} + why.what();
}

} // namespace

TEST_CASE("a directory that has never found its cluster conflicts with none") {
  CHECK(checked({node_of(1), node_of(2, 0), node_of(3)}) == "");
}

TEST_CASE("directories with different members or cluster ids belong to different clusters") {
  auto a = node_of(1), b = node_of(2);
  SUBCASE("cluster ids") {
    b.cluster_id = 200;
  }
  SUBCASE("changes") {
    a.members.learn(replaced_by(4));
    b.members.learn(replaced_by(5));
  }
  SUBCASE("changes that differ only in the addresses") {
    a.members.learn(replaced_by(4));
    b.members.learn(replaced_by(4, 2));
  }
  CHECK(checked({a, b}).starts_with("error: /b: belongs to a different cluster"));
}

TEST_CASE("a removed node is named, also if only another directory knows of the removal") {
  auto a = node_of(1), c = node_of(3);
  a.members.learn(replaced_by(4));
  CHECK(checked({a, c}).starts_with("/c: node 'c' had left the cluster"));
  c.members = a.members;
  CHECK(checked({c}).starts_with("/c: node 'c' had left the cluster"));
}

} // namespace synod::surviving_nodes_test
