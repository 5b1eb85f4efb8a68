#include "synod/apps/library/embedding/replica_finder.hpp"

#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/storage/shared_settings.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/actors/role/machine/layout.hpp"
#include "synod/actors/transport/connector.hpp"
#include "synod/actors/transport/remote_link.hpp"
#include "synod/apps/library/process/built_in.hpp"

#include <map>

namespace synod {

namespace {

class replica_finder : public caf::event_based_actor {
public:
  replica_finder(caf::actor_config& config, std::shared_ptr<const replica_finder_options> options)
    : event_based_actor{config}, options_{std::move(options)}, keys_{options_->secrets->keys()} {
    use_file(options_->config);
    for (auto& node : options_->config.nodes_and_seeds())
      if (node.name.empty())
        add({}, node.address).is_in_file = true;
  }

  caf::behavior make_behavior() override {
    install_error_handlers(*this, [log = options_->log](const std::string& why) { log->critical("{}", why); });
    set_down_handler([this](const caf::down_msg& down) { on_down(down); });
    send(this, tick_atom_v);
    delayed_send(this, options_->timeout, wake_atom_v);
    return {
      [this](wake_atom) {
        has_timed_out_ = true;
        report_outcome();
      },
      [this](tick_atom) { on_tick(); },
    };
  }

  void on_exit() override {
    for (auto& [address, to] : std::exchange(targets_, {}))
      send_exit(to.connector, caf::exit_reason::user_shutdown);
    if (on_outcome_)
      std::exchange(on_outcome_, {})(runtime_failure("the client has stopped"));
    options_ = nullptr;
  }

private:
  static constexpr std::chrono::milliseconds retry_interval{250};
  static constexpr int ticks_per_hello = 20;
  static constexpr std::chrono::seconds hello_timeout{5};

  struct target {
    std::string name; // empty for a seed, which only names the members
    endpoint address;
    node_id number; // identifies the target for the client
    connector_actor connector;
    bool is_in_file = false;
    bool is_busy = false;
    bool is_replaced = false;
    uint64_t next_tick = 0;       // of a seed
    bool answers = false;         // the latest request on the present link
    caf::strong_actor_ptr node{}; // null while disconnected
    caf::error problem = runtime_failure("it does not answer");
  };

  target& add(const std::string& name, const endpoint& address) {
    auto key = (name.empty() ? "seed " : "") + to_string(address);
    if (!targets_.contains(key))
      targets_.emplace(key, target{name, address, ++last_number_, spawn_connector(system(), keys_, {})});
    return targets_.at(key);
  }

  void use_file(const cluster& config) {
    for (auto& [key, to] : targets_)
      to.is_in_file = false;
    for (auto& node : config.nodes)
      if (node.has("replica"))
        add(node.name, node.address).is_in_file = true;
  }

  /// Ignores a file that cannot be read, because the operator may be editing it.
  void read_file_again() {
    auto& known = options_->config;
    auto file = read_cluster(known.path, built_in().accept_unknown(), known.secret_file);
    if (file && (file = select_group(*file, known.group)) && file->name == known.name)
      use_file(*file);
  }

  /// A client stays with the first replica that it reaches. The clients of all groups would otherwise use the same node, which
  /// would forward most of their values.
  bool is_tried_first(const target& to) const {
    auto& config = options_->config;
    auto* preferred = config.group ? config.find(config.preferred_leader()) : nullptr;
    return !preferred || !preferred->has("replica") || preferred->name == to.name;
  }

  void on_tick() {
    delayed_send(this, retry_interval, tick_atom_v);
    auto asks_all = ++ticks_ % ticks_per_hello == 0;
    auto is_connected = std::ranges::any_of(targets_, [](auto& entry) { return entry.second.answers; });
    if (options_->on_contact)
      options_->on_contact(is_connected);
    if (asks_all && !is_connected && !options_->config.path.empty())
      read_file_again();
    if (asks_all && options_->present_secrets)
      if (auto present = options_->present_secrets(); std::exchange(secrets_, present) != present)
        options_->secrets->replace_secrets(present);
    // A seed may lead to a connected node, and a second link to a process would close the first one.
    auto has_link = std::ranges::any_of(targets_, [](auto& entry) { return entry.second.node != nullptr; });
    for (auto& [key, to] : targets_)
      if (to.name.empty() ? !has_link && ticks_ >= to.next_tick : (!to.node || asks_all) && (ticks_ > 1 || is_tried_first(to)))
        dial(key, to);
  }

  void dial(const std::string& key, target& to) {
    if (!std::exchange(to.is_busy, true))
      request(to.connector, caf::infinite, caf::connect_atom::value, to.address.host, to.address.port)
        .then([this, key](const caf::strong_actor_ptr& node) { ask_for_hello(key, node); },
              [this, key](const caf::error& why) { on_failure(key, why); });
  }

  void ask_for_hello(const std::string& key, const caf::strong_actor_ptr& node) {
    request(caf::actor_cast<node_actor>(node), hello_timeout, caf::get_atom::value)
      .then([this, key, node](const message<schema::Hello>& hello) { on_hello(key, node, *hello); },
            [this, key](const caf::error& why) { on_failure(key, why); });
  }

  void on_hello(const std::string& key, const caf::strong_actor_ptr& node, schema::Hello::Reader hello) {
    auto machine = machine_in(hello.getSharedSettings().cStr());
    if (!options_->machine.empty() && machine != options_->machine)
      return on_failure(key, invalid_input("it has the state machine '" + machine + "', expected '" + options_->machine + "'"));
    if (hello.getStanding() != schema::Standing::RUNNING) {
      remote_link::close_of(node);
      return on_failure(key, runtime_failure("it waits for other nodes"));
    }
    if (auto problem = layout_conflict(options_->types, hello.getLayout().cStr(), "the node", layout::scope::calls))
      return on_failure(key, invalid_input(*problem));
    cluster_id_ = cluster_id_.value_or(hello.getClusterId());
    targets_.at(key).is_replaced = hello.getClusterId() != cluster_id_;
    if (targets_.at(key).is_replaced)
      return on_replaced(key);
    auto& to = targets_.at(key);
    to.is_busy = false;
    auto members = configurations_of(hello.getConfigurations());
    if (to.name.empty())
      return on_seed(to, node, members);
    to.answers = true;
    if (std::exchange(to.node, node) != node) {
      monitor(node);
      options_->log->info("connected with node {0}; peer={0}", to.name);
      for (auto* role : {"node", "replica"})
        caf::anon_send(options_->client, peer{to.number, role, node});
    }
    report_outcome();
    if (!members.empty() && members.latest().number() >= configuration_)
      learn(members.latest());
  }

  /// The seed then pauses, because its next link might close that of a member which is still connecting.
  void on_seed(target& seed, const caf::strong_actor_ptr& node, const configurations& members) {
    remote_link::close_of(node);
    seed.problem = runtime_failure("it has named the members");
    seed.next_tick = ticks_ + ticks_per_hello;
    if (!members.empty() && members.latest().number() >= configuration_)
      learn(members.latest());
    for (auto& [key, to] : targets_)
      if (!to.name.empty() && !to.node)
        dial(key, to);
  }

  /// The client's session must never reach another cluster, where its id may belong to another client.
  void on_replaced(const std::string& key) {
    on_failure(key, invalid_input("its data was restored or erased"));
    auto is_replaced = [](auto& entry) { return entry.second.is_replaced; };
    auto is_connected = [](auto& entry) { return entry.second.node != nullptr; };
    if (2 * static_cast<size_t>(std::count_if(targets_.begin(), targets_.end(), is_replaced)) > targets_.size()
        && std::none_of(targets_.begin(), targets_.end(), is_connected))
      options_->give_up("the cluster was restored or erased; connect again");
  }

  void learn(const configuration& members) {
    configuration_ = members.number();
    std::set<std::string> wanted;
    for (auto& member : members.nodes())
      // A second link to a process would close the first one, so a connected node needs no further address.
      if (const endpoint address{member.host, member.port}; member.has("replica") && member.port != 0) {
        wanted.insert(to_string(address));
        auto is_known = [&](auto& entry) {
          return entry.second.name == member.name && (entry.second.node || entry.second.is_busy);
        };
        if (std::none_of(targets_.begin(), targets_.end(), is_known))
          add(member.name, address);
      }
    std::erase_if(targets_, [&](auto& entry) {
      auto& to = entry.second;
      auto is_obsolete = !to.is_in_file && !to.is_busy && !to.node && !wanted.contains(entry.first);
      if (is_obsolete)
        send_exit(to.connector, caf::exit_reason::user_shutdown);
      return is_obsolete;
    });
  }

  void on_failure(const std::string& key, const caf::error& problem) {
    auto& to = targets_.at(key);
    to.is_busy = to.answers = false;
    if (text_of(std::exchange(to.problem, problem)) != text_of(problem))
      options_->log->warn("cannot use {}: {}; retrying; peer={}", label_of(to.name, to.address), text_of(problem), to.name);
    report_outcome();
  }

  void on_down(const caf::down_msg& down) {
    for (auto& [key, to] : targets_)
      if (to.node.get() == caf::actor_cast<caf::actor_control_block*>(down.source)) {
        options_->log->info("lost connection to node {0}: {1}; peer={0}", to.name, text_of(down.reason));
        to.node = nullptr;
        to.answers = false;
        for (auto* role : {"node", "replica"})
          caf::anon_send(options_->client, peer{to.number, role, nullptr});
      }
  }

  void report_outcome() {
    if (!on_outcome_)
      return;
    std::string text = "cannot connect to the cluster";
    auto all_refuse = true;
    for (auto& [key, to] : targets_) {
      if (to.node)
        return std::exchange(on_outcome_, {})(caf::none);
      text += fmt::format("; {}: {}", label_of(to.name, to.address), text_of(to.problem));
      all_refuse &= to.problem == caf::sec::invalid_argument;
    }
    if (all_refuse || has_timed_out_)
      std::exchange(on_outcome_, {})(all_refuse ? invalid_input(text) : runtime_failure(text));
  }

  std::shared_ptr<const replica_finder_options> options_;
  std::shared_ptr<const cluster_keys> keys_;
  std::vector<std::string> secrets_ = options_->config.secrets;
  std::map<std::string, target> targets_; // by address
  std::optional<uint64_t> cluster_id_;    // of the first node that has answered
  node_id last_number_ = 0;
  uint64_t configuration_ = 0;
  uint64_t ticks_ = 0;
  std::function<void(const caf::error&)> on_outcome_ = options_->on_outcome; // empty after its call
  bool has_timed_out_ = false;
};

} // namespace

caf::actor spawn_replica_finder(caf::actor_system& system, replica_finder_options options) {
  return system.spawn<replica_finder>(std::make_shared<const replica_finder_options>(std::move(options)));
}

} // namespace synod
