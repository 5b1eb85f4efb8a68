#include "synod/actors/node/restore/surviving_nodes.hpp"

#include "synod/actors/role/error_text.hpp"

#include <doctest/doctest.h>

namespace synod::surviving_nodes_test {

namespace {

std::string name_of(node_id id) {
  return std::string(1, static_cast<char>('a' + id - 1));
}

/// Returns a node that knows the directories of `ids`, whose tokens are `base` + id.
surviving_node node_of(node_id id, std::initializer_list<node_id> ids, uint64_t base = 100) {
  surviving_node node{"/" + name_of(id), name_of(id), id, "cluster 'test'\n"};
  for (auto known : ids)
    node.known.push_back({known, name_of(known), base + known});
  return node;
}

/// Returns the configurations in which `joiner` has replaced node 3.
configurations replaced_by(node_id joiner, uint16_t port = 1) {
  auto member_of = [port](node_id id) { return member{id, name_of(id), "host", port, {"acceptor", "leader", "replica"}}; };
  configurations all{configuration{0, {member_of(1), member_of(2), member_of(3)}}};
  all.add({1, {member_of(1), member_of(2), member_of(joiner)}, {3}}, 300);
  return all;
}

/// Returns the error, or all warnings.
std::string checked(std::vector<surviving_node> nodes) {
  auto warnings = check_one_cluster(nodes);
  if (!warnings)
    return "error: " + text_of(warnings.error());
  std::string all;
  for (auto& warning : *warnings)
    all += warning + "\n";
  return all;
}

} // namespace

TEST_CASE("directories that know each other belong to one cluster") {
  CHECK(checked({node_of(1, {1, 2}), node_of(3, {3, 2})}) == "");
}

TEST_CASE("directories that know a member with different tokens belong to different clusters") {
  CHECK(checked({node_of(1, {1, 2}), node_of(3, {3, 2}, 200)})
          .starts_with("error: /c: belongs to a different cluster than /a: they know node 'b' with different data directories"));
}

TEST_CASE("directories with different members or origins belong to different clusters") {
  auto a = node_of(1, {1}), b = node_of(2, {2});
  CHECK(checked({a, b}).starts_with("/a: has no node in common"));
  SUBCASE("initial members") {
    b.shared_settings += "node 2 is 'b' with acceptor\n";
  }
  SUBCASE("origins") {
    b.shared_settings += "restored from a backup\n";
  }
  SUBCASE("changes") {
    a.members.learn(replaced_by(4));
    b.members.learn(replaced_by(5));
  }
  SUBCASE("changes that differ only in the addresses") {
    a.members.learn(replaced_by(4));
    b.members.learn(replaced_by(4, 2));
  }
  SUBCASE("an initial member that the other does not know") {
    a.id = 9;
    b.members.learn(replaced_by(4));
  }
  CHECK(checked({a, b}).starts_with("error: /b: belongs to a different cluster"));
}

TEST_CASE("a name that is used again and the token of a removed node are no conflict") {
  auto a = node_of(1, {1, 2, 3}), b = node_of(2, {1, 2, 3, 4});
  b.members.learn(replaced_by(4));
  b.known[2].token = 77;
  b.known[3].name = "c";
  CHECK(checked({a, b}) == "");
}

TEST_CASE("the removal of all initial members does not excuse the tokens of another cluster") {
  auto d = node_of(4, {1, 2, 3, 4});
  auto all = replaced_by(4);
  all.add({2, {*all.latest().find(4)}, {1, 2, 3}}, 600);
  d.members.learn(all);
  CHECK(checked({d, node_of(1, {1, 2, 3})}).starts_with("/a: node 'a' had left the cluster"));
  CHECK(checked({d, node_of(1, {1, 2, 3}, 200)}).starts_with("error: /a: belongs to a different cluster"));
}

TEST_CASE("a removed node is named, also if only another directory knows of the removal") {
  auto a = node_of(1, {1, 3}), c = node_of(3, {1, 3});
  a.members.learn(replaced_by(4));
  CHECK(checked({a, c}).starts_with("/c: node 'c' had left the cluster"));
  c.members = a.members;
  CHECK(checked({c}).starts_with("/c: node 'c' had left the cluster"));
}

} // namespace synod::surviving_nodes_test
