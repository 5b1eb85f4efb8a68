#include "synod/actors/node/members/join.hpp"

#include "synod/actors/node/members/hello.hpp"
#include "synod/actors/node/members/shared_settings.hpp"
#include "synod/actors/node/process/config_files.hpp"
#include "synod/actors/node/transport/connector.hpp"
#include "synod/actors/node/transport/system_config.hpp"
#include "synod/actors/role/internal/error_text.hpp"

#include <spdlog/fmt/fmt.h>

#include <chrono>

namespace synod {

namespace {

constexpr std::chrono::seconds join_reply_timeout{5};
constexpr std::chrono::milliseconds pause{500};

/// Returns why this node cannot join the sender's cluster, or `nullopt`.
std::optional<std::string> check_cluster(const cluster& file, const node_description& self, schema::Hello::Reader hello) {
  if (hello.getCluster() != file.name.c_str())
    return fmt::format("the peer belongs to cluster '{}', expected '{}'", hello.getCluster().cStr(), file.name);
  auto now = file;
  now.origin = origin_in(hello.getSharedSettings().cStr()); // Cluster files do not contain the origin.
  if (auto differs = disagreement(without_members(shared_settings_of(now)), without_members(hello.getSharedSettings().cStr())))
    return fmt::format("the cluster files differ: local=\"{}\" peer=\"{}\"", differs->first, differs->second);
  auto reported = configurations_of(hello.getConfigurations());
  if (reported.empty())
    return "the peer sent no configuration";
  if (reported.knows(self.id) || reported.latest().removed().contains(self.id) || reported.latest().find(self.name))
    return fmt::format("the cluster has or had a node with name '{}' or id {}: choose a new name and id", self.name, self.id);
  return std::nullopt;
}

} // namespace

caf::expected<message<schema::Hello>> request_hello(caf::scoped_actor& asker, const cluster& file, const endpoint& where) {
  caf::expected<message<schema::Hello>> hello{runtime_failure("no node answers at this address")};
  caf::strong_actor_ptr node;
  auto failed = [&](const caf::error& why) { hello = why; };
  auto connector = spawn_connector(asker->system(), std::make_shared<cluster_keys>(file), {});
  asker->request(connector, join_reply_timeout, caf::connect_atom::value, where.host, where.port)
    .receive([&](const caf::strong_actor_ptr& found) { node = found; }, failed);
  if (node)
    asker->request(caf::actor_cast<node_actor>(node), join_reply_timeout, caf::get_atom::value)
      .receive([&](const message<schema::Hello>& found) { hello = found; }, failed);
  asker->send_exit(connector, caf::exit_reason::user_shutdown);
  return hello;
}

caf::expected<join_info> fetch_join_info(const cluster& file, const std::string& self,
                                         const std::function<void(const node_description&, const std::string&)>& on_failure) {
  auto& own = *file.find(self);
  if (file.nodes.size() < 2)
    return caf::make_error(caf::sec::invalid_argument,
                           "the cluster file names no other node: --join needs the address of a running member");
  system_config settings;
  caf::actor_system system{settings};
  caf::scoped_actor asker{system};
  auto present = file;
  for (;;) {
    if (auto secrets = read_secrets(file.secret_file)) // The operator may correct the file while this node waits.
      present.secrets = std::move(*secrets);
    for (auto& node : file.nodes) {
      if (node.id == own.id)
        continue;
      auto hello = request_hello(asker, present, node.address);
      if (hello) {
        if (auto reason = check_cluster(file, own, **hello))
          return invalid_input(fmt::format("cannot join through node {} at {}: {}", node.name, to_string(node.address), *reason));
        return join_info{configurations_of((*hello)->getConfigurations()), origin_in((*hello)->getSharedSettings().cStr())};
      }
      on_failure(node, text_of(hello.error()));
    }
    asker->receive([] {}, caf::after(pause) >> [] {});
  }
}

} // namespace synod
