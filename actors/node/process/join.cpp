#include "synod/actors/node/process/join.hpp"

#include "synod/actors/node/process/config_files.hpp"
#include "synod/actors/role/error_text.hpp"
#include "synod/actors/transport/connector.hpp"
#include "synod/actors/transport/system_config.hpp"

#include <spdlog/fmt/fmt.h>

#include <chrono>

namespace synod {

namespace {

constexpr std::chrono::seconds join_reply_timeout{5};
constexpr std::chrono::milliseconds join_retry_pause{500};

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

caf::expected<message<schema::Hello>>
wait_for_hello(const cluster& file, const std::string& self,
               const std::function<void(const node_description&, const std::string&)>& on_failure) {
  if (file.nodes.size() < 2)
    return invalid_input("the cluster file names no other node: --join needs the address of a running member");
  system_config settings;
  caf::actor_system system{settings};
  caf::scoped_actor asker{system};
  auto with_latest_secrets = file;
  // Only nodes with a Paxos role are sure to have the cluster's first values of options.
  auto is_reliable = [&](auto& node) { return node.name != self && node.has_paxos_role(); };
  auto has_reliable = std::any_of(file.nodes.begin(), file.nodes.end(), is_reliable);
  for (;;) {
    if (auto secrets = read_secrets(file.secret_file)) // The operator may correct the file while this node waits.
      with_latest_secrets.secrets = std::move(*secrets);
    for (auto& node : file.nodes) {
      if (node.name == self || (has_reliable && !is_reliable(node)))
        continue;
      auto hello = request_hello(asker, with_latest_secrets, node.address);
      if (hello)
        return hello;
      on_failure(node, text_of(hello.error()));
    }
    asker->receive([] {}, caf::after(join_retry_pause) >> [] {});
  }
}

} // namespace synod
