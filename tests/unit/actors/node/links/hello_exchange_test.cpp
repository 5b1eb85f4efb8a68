#include "config_directory.hpp"

#include "string_machine.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/links/hello_exchange.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::hello_exchange_test {

namespace {

std::shared_ptr<cluster> three_and_a_gateway() {
  auto known = test::with_strings();
  auto read = read_cluster(test::config_directory / "three-nodes.conf", known);
  REQUIRE(read);
  auto config = std::make_shared<cluster>(*read);
  for (node_id id = 0; auto& node : config->nodes)
    node.id = ++id;
  auto gateway = config->nodes.back();
  gateway.name = "g";
  gateway.id = 77;
  gateway.roles = {"gateway"};
  config->nodes.push_back(gateway);
  return config;
}

node_id id_of(const std::string& name) {
  return three_and_a_gateway()->find(name)->id;
}

/// A node with a data directory of its own.
struct side {
  side(const std::string& name, std::shared_ptr<const cluster> config = three_and_a_gateway()) : name_{name}, files_{on_.plug()} {
    REQUIRE(!known->open(*files_, "/data"));
    subject = std::make_unique<hello_exchange>(config, config->find(name)->id, known);
  }

  void met(const std::string& name, node_id id = 0) { known->accept(id != 0 ? id : id_of(name), name, 1); }
  /// Returns why this node refuses `other`, or an empty string.
  std::optional<std::string> refusal_for(const side& other) const { return subject->check(*other.subject->opening()); }

  std::shared_ptr<peer_identities> known = std::make_shared<peer_identities>();
  std::unique_ptr<hello_exchange> subject;

private:
  std::string name_;
  simulation::simulated_disk on_{1, 0};
  std::unique_ptr<disk> files_;
};

bool has(const std::optional<std::string>& text, const std::string& part) {
  return text && text->contains(part);
}

} // namespace

TEST_CASE("new nodes accept each other and report the data directories that they know") {
  side a{"a"}, b{"b"};
  CHECK_FALSE(a.refusal_for(b));
  CHECK_FALSE(b.refusal_for(a));
  b.met("c");
  CHECK(a.subject->reports_in(*b.subject->opening()) == peer_identities::entries{{id_of("c"), {"c", {1, 0}}}});
}

TEST_CASE("only an accepting hello is marked as carrying roles") {
  side a{"a"};
  CHECK_FALSE(a.subject->opening()->getAccepts());
  auto accepting = a.subject->accepting({"leader", "acceptor"});
  CHECK(accepting->getAccepts());
  CHECK(accepting->getRoles()[1] == "acceptor");
}

TEST_CASE("a member must announce its stored address or the one in the receiver's cluster file") {
  auto moved = three_and_a_gateway();
  moved->nodes[1].address.port = 9;
  side a{"a"}, b{"b"}, clone{"b", moved};
  CHECK_FALSE(a.subject->check_address(*b.subject->opening(), *moved));
  CHECK_FALSE(a.subject->check_address(*clone.subject->opening(), *moved));
  CHECK(has(a.subject->check_address(*clone.subject->opening(), *three_and_a_gateway()), "add it with the new address"));
}

TEST_CASE("a node that has joined a copy of the cluster is refused by the original") {
  auto with_change = [](void (*edit)(std::vector<member>&)) {
    auto config = three_and_a_gateway();
    config->decided = config->members();
    auto nodes = config->decided.latest().nodes();
    edit(nodes);
    config->decided.add({1, nodes}, 300);
    config->nodes.push_back({"d", 78, {"127.0.0.2", 7304}, {}, {"acceptor"}});
    return config;
  };
  auto staging = with_change([](auto& nodes) { nodes[1].host = "127.0.0.2"; });
  side c{"c"}, d{"d", staging}, changed_c{"c", with_change([](auto& nodes) { nodes.erase(nodes.begin()); })};
  CHECK(has(c.subject->check_address(*d.subject->opening(), *three_and_a_gateway()), "may belong to a copy of this cluster"));
  CHECK(has(changed_c.refusal_for(d), "belong to different clusters"));
  auto updated = three_and_a_gateway();
  for (auto& node : updated->nodes)
    node.address.host = "127.0.0.2";
  CHECK_FALSE(c.subject->check_address(*d.subject->opening(), *updated));
}

TEST_CASE("a node with another cluster, other settings or a member's id is refused") {
  auto changed = [](void (*change)(cluster&)) {
    auto config = three_and_a_gateway();
    change(*config);
    return config;
  };
  side a{"a"};
  CHECK(has(a.refusal_for({"b", changed([](cluster& config) { config.name = "other"; })}), "cluster 'other'"));
  CHECK(has(a.refusal_for({"b", changed([](cluster& config) { config.state_machine = "bank"; })}), "the nodes' settings differ"));
  CHECK(has(a.refusal_for({"b", changed([](cluster& config) { config.id = 1; })}), "bootstrapped or restored separately"));
  CHECK(has(a.refusal_for({"z", changed([](cluster& config) { config.nodes[1].name = "z"; })}), "belongs to another node"));
  CHECK(has(a.refusal_for(a), "belongs to another node"));
}

TEST_CASE("directories of unknown nodes, gateways and the receiver are not remembered from a hello") {
  side a{"a"}, b{"b"};
  b.met("unknown", 99);
  b.met("a");
  b.met("g");
  CHECK(a.subject->reports_in(*b.subject->opening()).empty());
}

TEST_CASE("nodes with later configurations, joining nodes and removed nodes are accepted") {
  auto initial = three_and_a_gateway();
  auto later = std::make_shared<cluster>(*initial);
  auto nodes = later->members().latest().nodes();
  std::erase_if(nodes, [](auto& node) { return node.name == "c"; });
  nodes.push_back({78, "d", "127.0.0.1", 7309, {"acceptor", "leader", "replica"}, 1});
  later->decided = later->members();
  later->decided.add({1, nodes}, 300);
  auto description = later->nodes[0];
  description.name = "d";
  description.id = 78;
  later->nodes.push_back(description);
  side a{"a", initial}, b{"b", later}, c{"c", initial}, d{"d", later};
  CHECK_FALSE(a.refusal_for(b));
  CHECK_FALSE(b.refusal_for(a));
  CHECK_FALSE(a.refusal_for(d)); // d knows a configuration that contains d.
  CHECK_FALSE(b.refusal_for(c)); // c has not learned of its removal.
  auto joining = std::make_shared<cluster>(*initial);
  joining->decided = initial->members();
  description.name = "e";
  description.id = 79;
  joining->nodes.push_back(description);
  side e{"e", joining};
  CHECK(e.subject->opening()->getJoins());
  CHECK_FALSE(a.refusal_for(e));
  CHECK_FALSE(e.refusal_for(a));
}

TEST_CASE("configurations of another cluster with the same name are refused") {
  auto initial = three_and_a_gateway();
  auto foreign = std::make_shared<cluster>(*initial);
  auto nodes = foreign->members().latest().nodes();
  nodes[0].roles = {"acceptor"};
  foreign->decided = configurations{configuration{0, nodes}};
  foreign->decided.add({1, initial->members().latest().nodes()}, 300);
  side a{"a", initial}, b{"b", foreign};
  CHECK(has(a.refusal_for(b), "belong to different clusters"));
  CHECK(has(b.refusal_for(a), "belong to different clusters"));
}

} // namespace synod::hello_exchange_test
