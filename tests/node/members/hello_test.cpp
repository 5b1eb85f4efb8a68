#include "config_directory.hpp"
#include "platter.hpp"
#include "synod/actors/node/members/hello.hpp"
#include "synod/actors/node/process/built_in.hpp"
#include "synod/actors/node/process/cluster_file.hpp"

#include <doctest/doctest.h>

namespace synod::hello_test {

namespace {

std::shared_ptr<cluster> three_and_a_gateway() {
  auto known = built_in();
  auto read = read_cluster(test::config_directory / "three-nodes.conf", known);
  REQUIRE(read);
  auto config = std::make_shared<cluster>(*read);
  auto gateway = config->nodes.back();
  gateway.name = "g";
  gateway.id = 77;
  gateway.roles = {"gateway"};
  config->nodes.push_back(gateway);
  return config;
}

/// A node with a data directory of its own.
struct side {
  side(const std::string& name, uint64_t token, std::shared_ptr<const cluster> config = three_and_a_gateway())
    : name_{name}, files_{on_.plug()} {
    REQUIRE(!known->open(*files_, "/data"));
    subject = std::make_unique<hello_exchange>(config, config->find(name)->id, token, known);
  }

  void met(const peer_identities::tokens& told) { REQUIRE(!known->remember_now(*files_, told)); }
  /// Why it does not take the other one.
  std::string judge(const side& other) const { return subject->refusal_of(*other.subject->opening()); }

  std::shared_ptr<peer_identities> known = std::make_shared<peer_identities>();
  std::unique_ptr<hello_exchange> subject;

private:
  std::string name_;
  simulation::platter on_{1, 0};
  std::unique_ptr<disk> files_;
};

bool has(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

} // namespace

TEST_CASE("nodes that have never met take each other, and tell their data directories") {
  side a{"a", 5}, b{"b", 7};
  CHECK(a.judge(b).empty());
  CHECK(b.judge(a).empty());
  b.met({{"c", 9}});
  CHECK(a.subject->directories_in(*b.subject->opening()) == peer_identities::tokens{{"b", 7}, {"c", 9}});
}

TEST_CASE("what brings roles says so") {
  side a{"a", 5};
  CHECK_FALSE(a.subject->opening()->getTakes());
  auto accepting = a.subject->accepting({"leader", "acceptor"});
  CHECK(accepting->getTakes());
  CHECK(accepting->getRoles()[1] == "acceptor");
}

TEST_CASE("a node with another data directory than before is refused, and does not take those who know that") {
  side a{"a", 5}, emptied{"b", 8};
  a.met({{"b", 7}});
  CHECK(
    has(a.judge(emptied), "data directory of node 'b' was wiped or replaced (token=0000000000000008 expected=0000000000000007)"));
  CHECK(has(emptied.judge(a),
            "the peer knows this node with a different data directory: the data directory of node 'b' was wiped or replaced"));
}

TEST_CASE("a node that knows a third one otherwise is refused, by both") {
  side a{"a", 5}, b{"b", 7};
  a.met({{"c", 9}});
  b.met({{"c", 10}});
  CHECK(has(a.judge(b), "the peer knows node 'c' with a different data directory"));
  CHECK(has(b.judge(a), "the peer knows node 'c' with a different data directory"));
}

TEST_CASE("a node that neither promises nor accepts may begin anew") {
  side a{"a", 5}, g{"g", 1}, again{"g", 2};
  CHECK(a.subject->directories_in(*g.subject->opening()).empty());
  CHECK(a.judge(g).empty());
  CHECK(a.judge(again).empty());
}

TEST_CASE("a node of another cluster, file or version, and one that is not in the file, are refused") {
  auto changed = [](void (*change)(cluster&)) {
    auto config = three_and_a_gateway();
    change(*config);
    return config;
  };
  side a{"a", 5};
  CHECK(has(a.judge({"b", 7, changed([](cluster& x) { x.name = "other"; })}), "cluster 'other'"));
  CHECK(has(a.judge({"b", 7, changed([](cluster& x) { x.nodes[2].roles = {"gateway"}; })}), "the cluster files differ"));
  CHECK(has(a.judge({"z", 7, changed([](cluster& x) { x.nodes[1].name = "z"; })}), "'z' is not listed as a peer"));
  CHECK(has(a.judge(a), "'a' is not listed as a peer"));
}

TEST_CASE("who is refused tells it on") {
  side a{"a", 5}, b{"b", 7};
  CHECK(a.subject->refusal_of(*b.subject->refusing("no")) == "refused by the peer: no");
}

TEST_CASE("what a greeting tells of nodes that are not in the file is left out") {
  side a{"a", 5}, b{"b", 7};
  b.met({{"nobody", 9}, {"a", 5}, {"g", 3}});
  CHECK(a.subject->directories_in(*b.subject->opening()) == peer_identities::tokens{{"b", 7}});
}

TEST_CASE("who knows of later configurations is taken, and so is one that joins, or was removed; a stranger is not") {
  auto begun = three_and_a_gateway();
  auto later = std::make_shared<cluster>(*begun);
  auto nodes = later->members().latest().nodes();
  std::erase_if(nodes, [](auto& x) { return x.name == "c"; });
  nodes.push_back({78, "d", "127.0.0.1", 7309, {"acceptor", "leader", "replica"}, 1});
  later->decided = later->members();
  later->decided.add({1, nodes}, 300);
  auto description = later->nodes[0];
  description.name = "d";
  description.id = 78;
  later->nodes.push_back(description);
  side a{"a", 5, begun}, b{"b", 7, later}, c{"c", 9, begun}, d{"d", 11, later};
  CHECK(a.judge(b).empty());
  CHECK(b.judge(a).empty());
  CHECK(a.judge(d).empty()); // It knows of a configuration that has got it.
  CHECK(b.judge(c).empty()); // It was removed, and does not know that.
  b.met({{"c", 10}});
  CHECK(has(b.judge(c), "data directory of node 'c' was wiped or replaced"));
  auto joining = std::make_shared<cluster>(*begun);
  joining->decided = begun->members();
  description.name = "e";
  description.id = 79;
  joining->nodes.push_back(description);
  side e{"e", 13, joining};
  CHECK(e.subject->opening()->getJoins());
  CHECK(a.judge(e).empty());
  CHECK(e.judge(a).empty());
  auto named = std::make_shared<cluster>(*begun);
  named->nodes.push_back(description);
  side stranger{"e", 13, named};
  CHECK(has(a.judge(stranger), "is not listed as a peer in the cluster file"));
}

TEST_CASE("what another cluster of that name has decided is not believed") {
  auto begun = three_and_a_gateway();
  auto foreign = std::make_shared<cluster>(*begun);
  auto nodes = foreign->members().latest().nodes();
  nodes[0].roles = {"acceptor"};
  foreign->decided = configurations{configuration{0, nodes}};
  foreign->decided.add({1, begun->members().latest().nodes()}, 300);
  side a{"a", 5, begun}, b{"b", 7, foreign};
  CHECK(has(a.judge(b), "belong to different clusters"));
  CHECK(has(b.judge(a), "belong to different clusters"));
}

} // namespace synod::hello_test
