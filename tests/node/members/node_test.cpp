#include "config_directory.hpp"
#include "synod/actors/node/members/node.hpp"

#include "harness.hpp"
#include "platter.hpp"
#include "synod/actors/node/process/built_in.hpp"
#include "synod/actors/node/process/cluster_file.hpp"
#include "test_environment.hpp"

#include <spdlog/sinks/ostream_sink.h>
#include <spdlog/spdlog.h>

#include <doctest/doctest.h>

#include <sstream>

namespace synod::node_test {

using namespace synod::test;

namespace {

using handles = std::vector<caf::strong_actor_ptr>;

/// Node c; the test plays nodes a and b, which connect to it.
struct fixture {
  fixture() {
    auto known = built_in();
    auto read = read_cluster(test::config_directory / "three-nodes.conf", known);
    REQUIRE(read);
    config = std::make_shared<const cluster>(*read);
    files = on.plug([this](disk::lane, std::function<caf::error()> work, disk::completion done) {
      works.push_back([work = std::move(work), done = std::move(done)] { done.notify(work()); });
    });
    REQUIRE(!tokens->open(*files, "/c"));
    node::options options;
    options.file = config;
    options.members.begin(*config);
    options.self = config->find("c")->id;
    options.roles = {{"acceptor", role.as<caf::actor>(), true}, {"auditor", auditor.as<caf::actor>()}};
    options.resident_bytes = [] { return 12345; };
    options.token = 9;
    options.keys = std::make_shared<cluster_keys>(*config);
    options.known = tokens;
    options.files = files.get();
    options.log = std::make_shared<spdlog::logger>("c", std::make_shared<spdlog::sinks::ostream_sink_mt>(logged));
    options.fatal = options.refuse_directory = [this](const std::string& why) { ended = why; };
    subject = in.spawn<node>(options);
    in.run();
  }

  /// What it asks and is not answered it keeps, with the handle; what the probes keep bears its own.
  ~fixture() {
    for (auto* each : {&role, &auditor, &a, &b})
      (*each)->inbox.clear();
  }

  /// What another node shows.
  struct other {
    other(const fixture& of, const char* name, uint64_t token, const peer_identities::tokens& met = {}) : files{on.plug()} {
      REQUIRE(!tokens->open(*files, "/data"));
      REQUIRE(!tokens->remember_now(*files, met));
      greet = std::make_unique<hello_exchange>(of.config, of.config->find(name)->id, token, tokens);
    }

    simulation::platter on{1, 0};
    std::unique_ptr<disk> files;
    std::shared_ptr<peer_identities> tokens = std::make_shared<peer_identities>();
    std::unique_ptr<hello_exchange> greet;
  };

  void do_works() {
    for (auto& each : std::exchange(works, {}))
      each();
    in.run();
  }
  /// Null: there is no answer.
  std::pair<message<schema::Hello>, handles> say(probe& from, const message<schema::Hello>& hello, const handles& roles = {}) {
    from->inbox.clear();
    from.send(subject, hello, roles);
    in.run();
    do_works();
    if (!from->has<message<schema::Hello>, handles>())
      return {};
    auto [answer, brought] = from->take<message<schema::Hello>, handles>();
    return {answer, brought};
  }
  /// Both steps.
  void connect(probe& from, const other& x) {
    say(from, x.greet->opening());
    auto [answer, brought] = say(from, x.greet->accepting({"leader"}), {from.ptr()});
    REQUIRE(answer);
    CHECK(brought.size() == 2);
  }
  /// What the node's own role was told last: null: that a role is not reached, or nothing.
  caf::strong_actor_ptr told() {
    caf::strong_actor_ptr last;
    while (role->has<peer>())
      last = std::get<0>(role->take<peer>()).handle;
    return last;
  }

  simulation::platter on{1, 0};
  std::unique_ptr<disk> files;
  std::vector<std::function<void()>> works;
  std::shared_ptr<const cluster> config;
  std::shared_ptr<peer_identities> tokens = std::make_shared<peer_identities>();
  std::ostringstream logged;
  std::string ended;
  actor_world in;
  probe role{in}, auditor{in}, a{in}, b{in};
  node_actor subject;
};

bool has(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

} // namespace

TEST_CASE_FIXTURE(fixture, "roles get to know of each other when both nodes have seen the other's greeting") {
  other of_b{*this, "b", 7};
  told();
  auto [shown, none] = say(b, of_b.greet->opening());
  REQUIRE(shown);
  CHECK(shown->getToken() == 9);
  CHECK_FALSE(shown->getTakes());
  CHECK(none.empty());
  CHECK_FALSE(told());
  auto [accepting, brought] = say(b, of_b.greet->accepting({"leader"}), {b.ptr()});
  CHECK(accepting->getTakes());
  REQUIRE(brought.size() == 2);
  CHECK(brought[0] == role.ptr());
  CHECK(told() == b.ptr());
}

TEST_CASE_FIXTURE(fixture, "a data directory is known durably before its node gets an answer") {
  other of_b{*this, "b", 7};
  b.send(subject, of_b.greet->opening(), handles{});
  in.run();
  CHECK_FALSE(b->has<message<schema::Hello>, handles>());
  do_works();
  CHECK(b->has<message<schema::Hello>, handles>());
  CHECK(tokens->has({{"b", 7}}));
}

TEST_CASE_FIXTURE(fixture,
                  "a node that comes with another data directory gets no handles, and takes nothing away from the right one") {
  connect(b, {*this, "b", 7});
  told();
  probe impostor{in};
  other emptied{*this, "b", 8};
  for (auto& hello : {emptied.greet->opening(), emptied.greet->accepting({"leader"})}) {
    auto [answer, brought] = say(impostor, hello, {impostor.ptr()});
    CHECK(has(answer->getRefusal().cStr(), "was wiped or replaced"));
    CHECK(brought.empty());
  }
  CHECK(role->count<peer>() == 0);
  CHECK(has(logged.str(), "node b at"));
}

TEST_CASE_FIXTURE(fixture, "a node that does not take this one is not taken either") {
  other of_b{*this, "b", 7};
  connect(b, of_b);
  CHECK(told() == b.ptr());
  say(b, of_b.greet->refusing("no"));
  CHECK(role->count<peer>() == 1);
  CHECK_FALSE(told());
  CHECK(has(logged.str(), "lost connection to node b: refused by the peer: no"));
}

TEST_CASE_FIXTURE(fixture, "what one node has shown those that are connected get to know, and part if they know otherwise") {
  connect(b, {*this, "b", 7});
  told();
  b->inbox.clear();
  other of_a{*this, "a", 5};
  a.send(subject, of_a.greet->opening(), handles{});
  in.run();
  do_works();
  auto [asked, none] = b->take<message<schema::Hello>, handles>();
  CHECK(tokens_of(asked->getKnown()) == peer_identities::tokens{{"a", 5}, {"b", 7}});
  CHECK(none.empty());
  // It knows the same by now, or something else.
  say(b, other{*this, "b", 7, {{"a", 5}}}.greet->opening());
  CHECK(role->count<peer>() == 0);
  say(b, other{*this, "b", 7, {{"a", 6}}}.greet->opening());
  CHECK(role->count<peer>() == 1);
  CHECK_FALSE(told());
}

TEST_CASE_FIXTURE(fixture, "who takes the place of a node that is still there makes that one know") {
  other of_b{*this, "b", 7};
  connect(b, of_b);
  probe copy{in};
  say(copy, of_b.greet->opening());
  b->inbox.clear();
  say(copy, of_b.greet->accepting({"leader"}), {copy.ptr()});
  auto [refusal, none] = b->take<message<schema::Hello>, handles>();
  CHECK(has(refusal->getRefusal().cStr(), "another process"));
  CHECK(has(logged.str(), "lost connection to node b: another process has connected as that node"));
}

TEST_CASE_FIXTURE(fixture, "a node that is not of the cluster is told of once") {
  builder<schema::Hello> stranger;
  stranger->setVersion(protocol_versions.newest);
  stranger->setCluster(config->name);
  stranger->setNode("nobody");
  auto hello = stranger.finish();
  for (int i = 0; i < 3; ++i) {
    auto [answer, brought] = say(b, hello);
    CHECK(has(answer->getRefusal().cStr(), "'nobody' is not listed as a peer"));
    CHECK(brought.empty());
  }
  auto text = logged.str();
  CHECK(has(text, "nobody"));
  CHECK(text.find("nobody") == text.rfind("nobody"));
}

TEST_CASE_FIXTURE(fixture, "nodes that are missed, and a majority that is, are told of once") {
  in.pass(std::chrono::seconds{3});
  CHECK_FALSE(has(logged.str(), "majority")); // The others may be about to start, too.
  in.pass(std::chrono::seconds{7});
  auto text = logged.str();
  CHECK(has(text, "node a has not connected"));
  CHECK(has(text, "node b has not connected"));
  CHECK(text.find("node a has") == text.rfind("node a has"));
  CHECK(has(text, "no majority: 1 of 3"));
  CHECK(text.find("majority") == text.rfind("majority"));
  connect(b, {*this, "b", 7});
  in.pass(std::chrono::seconds{2});
  CHECK(has(logged.str(), "a majority is reachable"));
  say(b, other{*this, "b", 7}.greet->refusing("no"));
  in.pass(std::chrono::seconds{2});
  CHECK(logged.str().rfind("no majority: 1 of 3") > logged.str().rfind("a majority is reachable"));
}

TEST_CASE_FIXTURE(fixture, "of a slot those roles are asked that remember slots, of the node's status all") {
  a.send(subject, explain_atom_v, uint64_t{7});
  in.run();
  CHECK(std::get<1>(role->take<explain_atom, uint64_t>()) == 7);
  CHECK_FALSE(auditor->has<explain_atom, uint64_t>());
  in.pass(std::chrono::seconds{2});
  a.send(subject, status_atom_v);
  in.run();
  CHECK(role->has<status_atom>());
  CHECK(auditor->has<status_atom>());
  in.pass(std::chrono::seconds{3}); // Neither answers: they are left out.
  REQUIRE(a->count<message<schema::NodeStatus>>() == 2);
  a->take<message<schema::NodeStatus>>();
  auto [status] = a->take<message<schema::NodeStatus>>();
  CHECK(status->getResidentBytes() == 12345);
  CHECK(status->getUptimeMs() >= 2000);
}

TEST_CASE_FIXTURE(fixture, "a role that ends, ends the process") {
  in.end(role.as<caf::actor>());
  CHECK(ended.empty()); // In order.
  fixture second;
  caf::anon_send_exit(second.role.as<caf::actor>(), caf::exit_reason::out_of_workers);
  second.in.run();
  CHECK(has(second.ended, "role acceptor stopped unexpectedly"));
}

} // namespace synod::node_test
