#include "config_directory.hpp"
#include "harness.hpp"
#include "test_environment.hpp"

#include "string_machine.hpp"
#include "synod/actors/node/actor/node_manager.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <spdlog/sinks/ostream_sink.h>
#include <spdlog/spdlog.h>

#include <doctest/doctest.h>

#include <sstream>

namespace synod::node_manager_test {

using namespace synod::test;

namespace {

using handles = std::vector<caf::strong_actor_ptr>;

/// Node c; the test plays nodes a and b, which connect to it.
struct fixture {
  fixture() {
    static const auto known = test::with_strings();
    auto read = read_cluster(test::config_directory / "three-nodes.conf", known);
    REQUIRE(read);
    config = std::make_shared<const cluster>(*read);
    files = on.plug([this](disk::lane, std::function<caf::error()> work, disk::completion done) {
      jobs.push_back([work = std::move(work), done = std::move(done)] { done.notify(work()); });
    });
    REQUIRE(!identities->open(*files, "/c"));
    node_manager::options options;
    options.file = config;
    options.definitions = &known;
    options.members.begin(config->members(), config->find("c")->id);
    options.self = config->find("c")->id;
    options.roles = {{"acceptor", role.as<caf::actor>(), true}, {"auditor", auditor.as<caf::actor>()}};
    options.describe_process = [](schema::NodeStatus::Builder status, status_entries&) { status.setResidentBytes(12345); };
    options.links.make_connector =
      [this](const std::string&) { // The real one has a thread, which would race with the test's scheduler.
        return in.system.spawn([]() -> connector_actor::behavior_type {
          return {[](caf::connect_atom, const std::string&, uint16_t) -> caf::result<caf::strong_actor_ptr> {
            return caf::sec::cannot_connect_to_node;
          }};
        });
      };
    options.known = identities;
    options.files = files.get();
    options.host = &host.emplace(in.system);
    options.log = std::make_shared<spdlog::logger>("c", std::make_shared<spdlog::sinks::ostream_sink_mt>(logged));
    options.fatal = [this](const std::string& why) { ended = why; };
    options.refuse_directory = [this](const std::string& why, bool) { ended = why; };
    subject = in.spawn<node_manager>(options);
    in.run();
  }

  /// Breaks reference cycles: the node's open requests refer to the probes, and their inboxes refer to the node.
  ~fixture() {
    for (auto* each : {&role, &auditor, &a, &b})
      (*each)->inbox.clear();
  }

  /// Builds the hellos of a peer.
  struct other {
    other(const fixture& of, const char* name, uint64_t start = 1, uint64_t cluster_id = 0) : files{on.plug()} {
      REQUIRE(!identities->open(*files, "/data"));
      auto file = std::make_shared<cluster>(*of.config);
      file->id = cluster_id;
      for (uint64_t number = 1; number <= start; ++number)
        identities->own.starts.push_back({number, 0});
      hellos = std::make_unique<hello_exchange>(file, of.config->find(name)->id, identities);
    }

    simulation::simulated_disk on{1, 0};
    std::unique_ptr<disk> files;
    std::shared_ptr<peer_identities> identities = std::make_shared<peer_identities>();
    std::unique_ptr<hello_exchange> hellos;
  };

  void run_jobs() {
    for (auto& each : std::exchange(jobs, {}))
      each();
    in.run();
  }
  /// Sends a hello. Returns the reply, which is null if there was none.
  std::pair<message<schema::Hello>, handles> send_hello(probe& from, const message<schema::Hello>& hello,
                                                        const handles& roles = {}) {
    from->inbox.clear();
    from.send(subject, hello, roles);
    in.run();
    run_jobs();
    if (!from->has<message<schema::Hello>, handles>())
      return {};
    auto [reply, brought] = from->take<message<schema::Hello>, handles>();
    return {reply, brought};
  }
  /// Runs both steps of the hello.
  void connect(probe& from, const other& value, const char* its_role = "leader") {
    send_hello(from, value.hellos->opening());
    auto [reply, brought] = send_hello(from, value.hellos->accepting({its_role}), {from.ptr()});
    REQUIRE(reply);
    CHECK(brought.size() == 2);
  }
  /// Lets time pass while the local acceptor answers the node's probes, and that of node b too if `b_answers`.
  void pass_answering(std::chrono::milliseconds time, bool b_answers) {
    for (auto step = timing::probe_interval / 4; time.count() > 0; time -= step) {
      for (auto [acceptor, name] : {std::pair{&role, "c"}, {&b, "b"}})
        while ((*acceptor)->has<message<schema::AskHighest>>() && (acceptor == &role || b_answers)) {
          builder<schema::Highest> highest;
          highest->setAcceptor(config->find(name)->id);
          highest->setRound(std::get<0>((*acceptor)->take<message<schema::AskHighest>>())->getRound());
          acceptor->send(subject, highest.finish());
        }
      in.pass(step);
    }
  }
  /// Returns the handle of the last `peer` message to the local role; null if it reported a loss or there was none.
  caf::strong_actor_ptr last_peer_handle() {
    caf::strong_actor_ptr last;
    while (role->has<peer>())
      last = std::get<0>(role->take<peer>()).handle;
    return last;
  }

  simulation::simulated_disk on{1, 0};
  std::unique_ptr<disk> files;
  std::vector<std::function<void()>> jobs;
  std::shared_ptr<const cluster> config;
  std::shared_ptr<peer_identities> identities = std::make_shared<peer_identities>();
  std::ostringstream logged;
  std::string ended;
  std::optional<test_environment> host; // outlives the actors
  actor_world in;
  probe role{in}, auditor{in}, a{in}, b{in};
  node_actor subject;
};

bool has(const std::string& text, const std::string& part) {
  return text.contains(part);
}

} // namespace

TEST_CASE_FIXTURE(fixture, "role handles are exchanged only in the second step of the hello") {
  other of_b{*this, "b"};
  last_peer_handle();
  auto [shown, none] = send_hello(b, of_b.hellos->opening());
  REQUIRE(shown);
  CHECK(shown->getNode() == "c");
  CHECK_FALSE(shown->getAccepts());
  CHECK(none.empty());
  CHECK_FALSE(last_peer_handle());
  auto [accepting, brought] = send_hello(b, of_b.hellos->accepting({"leader"}), {b.ptr()});
  CHECK(accepting->getAccepts());
  REQUIRE(brought.size() == 2);
  CHECK(brought[0] == role.ptr());
  CHECK(last_peer_handle() == b.ptr());
  CHECK(host->reported("node is now connected to a peer"));
}

TEST_CASE_FIXTURE(fixture, "a peer's identity is stored durably before its hello is answered") {
  other of_b{*this, "b"};
  b.send(subject, of_b.hellos->opening(), handles{});
  in.run();
  CHECK_FALSE(b->has<message<schema::Hello>, handles>());
  CHECK(host->reported("node delayed hello: new peer identities must be stored first"));
  run_jobs();
  CHECK(b->has<message<schema::Hello>, handles>());
  CHECK(identities->is_durable());
  CHECK(identities->find(config->find("b")->id));
}

TEST_CASE_FIXTURE(fixture, "a node of another cluster gets no handles and does not disturb the real node's link") {
  connect(b, {*this, "b"});
  last_peer_handle();
  probe impostor{in};
  other foreign{*this, "b", 1, 8};
  for (auto& hello : {foreign.hellos->opening(), foreign.hellos->accepting({"leader"})}) {
    auto [reply, brought] = send_hello(impostor, hello, {impostor.ptr()});
    CHECK(has(reply->getRefusal().cStr(), "the nodes belong to different clusters"));
    CHECK(brought.empty());
  }
  CHECK(role->count<peer>() == 0);
  CHECK(has(logged.str(), "cannot work with node b at"));
  CHECK(host->reported("node refused hello: the nodes belong to different clusters"));
}

TEST_CASE_FIXTURE(fixture, "a refusal by the peer takes the link down") {
  other of_b{*this, "b"};
  connect(b, of_b);
  CHECK(last_peer_handle() == b.ptr());
  send_hello(b, of_b.hellos->refusing("no"));
  CHECK(role->count<peer>() == 1);
  CHECK_FALSE(last_peer_handle());
  CHECK(host->reported("node is now disconnected from a peer: refused by the peer: no"));
  CHECK(has(logged.str(), "lost connection to node b: refused by the peer: no"));
}

TEST_CASE_FIXTURE(fixture, "a new identity is passed on to connected peers") {
  connect(b, {*this, "b"});
  last_peer_handle();
  b->inbox.clear();
  other of_a{*this, "a"};
  a.send(subject, of_a.hellos->opening(), handles{});
  in.run();
  run_jobs();
  auto [request, none] = b->take<message<schema::Hello>, handles>();
  CHECK(entries_of(request->getKnown()).at(config->find("a")->id).seen.number == 1);
  CHECK(none.empty());
}

TEST_CASE_FIXTURE(fixture, "a connected process that fails the probe is notified when a second process replaces it") {
  other of_b{*this, "b"}, restarted{*this, "b", 2};
  connect(b, of_b);
  last_peer_handle();
  b->inbox.clear();
  probe second{in};
  auto [reply, none] = send_hello(second, restarted.hellos->opening());
  CHECK(b->has<caf::get_atom>());
  REQUIRE(reply);
  CHECK(reply->getRefusal().size() == 0);
  CHECK(has(std::get<0>(b->take<message<schema::Hello>, handles>())->getRefusal().cStr(), "another process"));
  CHECK(has(logged.str(), "lost connection to node b: it does not answer, and another process has connected as that node"));
}

TEST_CASE_FIXTURE(fixture, "a node exits as an older copy only on the word of a member that it accepts") {
  connect(b, {*this, "b"});
  auto accuse = [this](other witness) {
    witness.identities->accept(config->find("c")->id, "c", 4711);
    send_hello(b, witness.hellos->opening());
    in.pass(std::chrono::seconds{2});
  };
  accuse({*this, "b", 1, 8});
  auto real = std::exchange(config, [&] {
    auto staging = std::make_shared<cluster>(*config);
    staging->nodes[0].address.port = 9;
    return staging;
  }());
  accuse({*this, "a"});
  CHECK(ended.empty());
  config = real;
  accuse({*this, "a"});
  CHECK(has(ended, "the data directory of node 'c' is an older copy"));
}

TEST_CASE_FIXTURE(fixture, "an unknown node is logged once") {
  builder<schema::Hello> unauthenticated;
  unauthenticated->setVersion(protocol_versions.newest);
  unauthenticated->setCluster(config->name);
  unauthenticated->setNode("intruder");
  auto hello = unauthenticated.finish();
  for (int i = 0; i < 3; ++i) {
    auto [reply, brought] = send_hello(b, hello);
    CHECK(has(reply->getRefusal().cStr(), "'intruder' has id 0"));
    CHECK(brought.empty());
  }
  auto text = logged.str();
  CHECK(has(text, "intruder"));
  CHECK(text.find("intruder") == text.rfind("intruder"));
}

TEST_CASE_FIXTURE(fixture, "missing nodes and a missing majority are logged once") {
  pass_answering(std::chrono::seconds{3}, false);
  CHECK_FALSE(has(logged.str(), "majority")); // The others may be about to start, too.
  pass_answering(std::chrono::seconds{7}, false);
  auto text = logged.str();
  CHECK(has(text, "node a is unreachable"));
  CHECK(has(text, "node b is unreachable"));
  CHECK(text.find("node a is") == text.rfind("node a is"));
  CHECK(has(text, "no majority: 1 of 3"));
  CHECK(host->reported("node is now without a majority"));
  CHECK(text.find("majority") == text.rfind("majority"));
  connect(b, {*this, "b"}, "acceptor");
  pass_answering(std::chrono::seconds{2}, true);
  CHECK(has(logged.str(), "a majority is reachable"));
  pass_answering(std::chrono::seconds{4}, false); // Node b stays connected.
  CHECK(logged.str().rfind("no majority: 1 of 3") > logged.str().rfind("a majority is reachable"));
}

TEST_CASE_FIXTURE(fixture, "explain asks only the roles that support it, and status asks all roles") {
  a.send(subject, explain_atom_v, uint64_t{7});
  in.run();
  CHECK(std::get<1>(role->take<explain_atom, uint64_t>()) == 7);
  CHECK_FALSE(auditor->has<explain_atom, uint64_t>());
  in.pass(std::chrono::seconds{2});
  a.send(subject, status_atom_v);
  in.run();
  CHECK(role->has<status_atom>());
  CHECK(auditor->has<status_atom>());
  in.pass(std::chrono::seconds{3}); // Neither role answers, so both are omitted.
  REQUIRE(a->count<message<schema::NodeStatus>>() == 2);
  a->take<message<schema::NodeStatus>>();
  auto [status] = a->take<message<schema::NodeStatus>>();
  CHECK(status->getResidentBytes() == 12345);
  CHECK(status->getUptimeMs() >= 2000);
}

TEST_CASE_FIXTURE(fixture, "a role that fails stops the process") {
  in.end(role.as<caf::actor>());
  CHECK(ended.empty()); // A regular shutdown is not a failure.
  fixture second;
  caf::anon_send_exit(second.role.as<caf::actor>(), caf::exit_reason::out_of_workers);
  second.in.run();
  CHECK(has(second.ended, "role acceptor stopped unexpectedly"));
}

} // namespace synod::node_manager_test
