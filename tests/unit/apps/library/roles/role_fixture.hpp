// Runs one user's role in virtual time, without a node.
#pragma once

#include "harness.hpp"
#include "string_machine.hpp"
#include "test_environment.hpp"

#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"
#include "synod/role.hpp"

namespace synod::test {

/// A role whose `on_start` the test provides.
struct scripted : role<> {
  explicit scripted(std::function<void(scripted&)> start) : script{std::move(start)} {}
  void on_start() override { script(*this); }

  std::function<void(scripted&)> script;
};

inline role_spec role_with(std::function<void(scripted&)> start) {
  return role_of<scripted>("mine", "", std::move(start));
}

struct role_environment : test_environment {
  using test_environment::test_environment;
  bool has_threads() const override { return false; }
  caf::expected<std::shared_ptr<sockets>> listen(const client_port&) override { return port; }
  std::shared_ptr<const user_table> users() const override { return logins; }

  std::shared_ptr<sockets> port;
  std::shared_ptr<const user_table> logins;
};

struct role_fixture : actor_world {
  ~role_fixture() { end(subject); }

  /// Starts the role "mine" on node b. `more` continues that node's table. Returns why the role has failed, or an empty text.
  std::string start(const role_definition& defined, const std::string& more = "") {
    known.add(defined);
    auto config = std::make_shared<const cluster>(parse_cluster(R"(cluster = "test"
        [[node]]
        name = "a"
        address = "127.0.0.1:1"
        roles = ["replica", "leader", "acceptor"]
        [[node]]
        name = "b"
        address = "127.0.0.1:2"
        roles = ["mine"]
        )" + more,
                                                                "test", known)
                                                    .value());
    auto spawned = defined.spawn({{config, id_of_name("b")}, config->options_of("mine"), host, false, {}, "mine", &known, held});
    if (!spawned)
      return text_of(spawned.error());
    subject = *spawned;
    run();
    return host->ended;
  }

  void announce(const std::string& node, const std::string& role, caf::strong_actor_ptr handle) {
    caf::anon_send(subject, peer{.node = id_of_name(node), .role = role, .handle = std::move(handle), .node_name = node});
    run();
  }

  registry known = with_strings();
  simulation::simulated_disk device{1, 0};
  std::unique_ptr<disk> files = device.plug();
  std::shared_ptr<role_environment> host = std::make_shared<role_environment>(system, files.get());
  std::shared_ptr<tenure> held; ///< set it for a singleton
  caf::actor subject;
  std::string seen; ///< for the notes of callbacks
};

} // namespace synod::test
