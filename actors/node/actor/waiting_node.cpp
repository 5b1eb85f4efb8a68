#include "synod/actors/node/actor/waiting_node.hpp"

#include "synod/actors/node/health/node_report.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/error_handlers.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

class waiting_node : public caf::event_based_actor {
public:
  waiting_node(caf::actor_config& config, waiting_options options) : event_based_actor{config}, options_{std::move(options)} {
    for (auto& node : rule_.peers())
      connectors_[admission::key_of(node)] = options_.links.make_connector(node.name);
  }

  const char* name() const override { return "node"; }

  caf::behavior make_behavior() override {
    install_error_handlers(*this, options_.host);
    poll();
    on_tick();
    return {
      [this](wake_atom) { poll(); },
      [this](tick_atom) { on_tick(); },
      [](const io_completed& done) { done.then(done.failure); },
      [this](caf::get_atom) {
        update_permission();
        return rule_.hello();
      },
      [this](health_atom) { return health(); },
      [this](status_atom) { return status(); },
      [this](explain_atom, uint64_t) { return status(); },
      [](peers_atom) { return std::vector<caf::strong_actor_ptr>{}; },
      [this](const message<schema::Hello>& hello, const std::vector<caf::strong_actor_ptr>&) {
        note_caller(*hello);
        return runtime_failure(rule_.reason());
      },
      [this](const message<schema::Change>& requested) { return on_change(*requested); },
    };
  }

  void on_exit() override {
    for (auto& [peer_name, connector] : std::exchange(connectors_, {}))
      send_exit(connector, caf::exit_reason::user_shutdown);
  }

private:
  static constexpr std::chrono::seconds reply_timeout{3};
  static constexpr std::chrono::seconds repeat_warning_after{60};
  /// A permission that outlived an operator's command could bootstrap a cluster much later, when other nodes have lost their
  /// volumes.
  static constexpr std::chrono::seconds permission_lifetime{5};
  static constexpr std::chrono::seconds caller_lifetime{15}; // Members dial more often.

  message<schema::ChangeState> on_change(schema::Change::Reader requested) {
    if (requested.isBootstrap())
      permitted_until_ = clock().now() + permission_lifetime;
    update_permission();
    builder<schema::ChangeState> waits;
    waits->setText(rule_.reason());
    return waits.finish();
  }

  /// A program's list may name only its own node, and a file may be outdated. A member that dials this address then is the only
  /// sign of a lost directory.
  void note_caller(schema::Hello::Reader hello) {
    auto& own = rule_.own().file;
    if (hello.getClusterId() == 0 || hello.getCluster() != own.name.c_str()
        || (!own.is_from_program && own.find(hello.getNode().cStr())))
      return;
    caller_ = fmt::format("node {} at {}:{}", hello.getNode().cStr(), hello.getHost().cStr(), hello.getPort());
    caller_expires_at_ = clock().now() + caller_lifetime;
  }

  bool is_known_to_cluster() const { return clock().now() < caller_expires_at_; }

  /// The permission may come from another node, which no member dials.
  void update_permission() {
    auto may_be_dialled_soon = rule_.own().file.is_from_program && clock().now() < started_at_ + max_dial_delay;
    rule_.permit_bootstrap(clock().now() < permitted_until_);
    rule_.forbid_bootstrap(is_known_to_cluster() || may_be_dialled_soon);
  }

  void poll() {
    if (connectors_.empty())
      return finish_poll();
    for (auto& node : rule_.peers()) {
      auto key = admission::key_of(node);
      request(connectors_.at(key), caf::infinite, caf::connect_atom::value, node.address.host, node.address.port)
        .then([this, key](const caf::strong_actor_ptr& actor) { ask(key, actor); },
              [this, key](const caf::error& why) { on_answer(key, nullptr, {{}, text_of(why)}); });
    }
  }

  void ask(const std::string& peer_name, const caf::strong_actor_ptr& actor) {
    request(caf::actor_cast<node_actor>(actor), reply_timeout, caf::get_atom::value)
      .then([=, this](const message<schema::Hello>& hello) { on_answer(peer_name, actor, {hello}); },
            [=, this](const caf::error&) { on_answer(peer_name, actor, {{}, "it does not answer"}); });
  }

  void on_answer(const std::string& peer_name, const caf::strong_actor_ptr& actor, admission::answer received) {
    options_.links.close_of(actor);
    answers_[peer_name] = std::move(received);
    if (answers_.size() == connectors_.size())
      finish_poll();
  }

  void finish_poll() {
    update_permission();
    polled_.clear();
    for (auto& [peer_name, answer] : answers_)
      if (answer.hello && rule_.own().file.find(peer_name))
        polled_[peer_name] = answer.hello->getStanding();
    if (auto found = rule_.on_poll(std::exchange(answers_, {})); found && !awaits_disk()) {
      has_found_ = true;
      options_.service.report_status("the cluster is found");
      return options_.on_found(*found);
    }
    if (rule_.is_confirming())
      retry_.reset();
    // Two processes have only one connection, so polls in both directions disturb each other. The jitter separates them.
    std::chrono::microseconds pause = retry_.pause();
    delayed_send(this, pause + pause * static_cast<int64_t>(options_.host->random() % 100) / 100, wake_atom_v);
    retry_.tried(clock().now());
  }

  bool awaits_disk() const { return options_.reread && failed_read_at_ < started_at_ + max_read_outage; }

  void reread() {
    if (!options_.reread || std::exchange(is_rereading_, true))
      return;
    auto on_done = [this](const caf::error& failure) {
      if (!failure && !has_found_)
        return options_.host->fatal("the disk may work again, so the node must restart; it had waited because of "
                                    + *rule_.own().defect);
      is_rereading_ = false;
      failed_read_at_ = clock().now();
    };
    options_.host->files().submit(disk::lane::bulk, options_.reread, {caf::actor_cast<caf::actor>(this), on_done});
  }

  /// The first second has no log line, because nodes that start together always wait briefly.
  void on_tick() {
    delayed_send(this, std::chrono::seconds{1}, tick_atom_v);
    options_.service.report_alive();
    if (has_found_)
      return;
    reread();
    options_.service.report_status(rule_.reason());
    if (std::exchange(logged_, rule_.reason()) == rule_.reason() && clock().now() < logged_at_ + repeat_warning_after)
      return;
    logged_at_ = clock().now();
    options_.host->log().warn("{}", logged_);
  }

  message<schema::Health> health() const {
    builder<schema::Health> built;
    built->setNoReads("starting: " + rule_.reason());
    built->setNoWrites("starting: " + rule_.reason());
    return built.finish();
  }

  message<schema::NodeStatus> status() const {
    builder<schema::NodeStatus> built;
    built->setNode(rule_.self().name);
    built->setId(rule_.self().id);
    built->setVersion(release_version);
    built->setUptimeMs(static_cast<uint64_t>((clock().now() - started_at_) / std::chrono::milliseconds{1}));
    built->setHealth(*health());
    built->setStanding(rule_.hello()->getStanding());
    auto names = built->initWaitsFor(static_cast<unsigned>(rule_.waits_for().size()));
    for (unsigned i = 0; i < names.size(); ++i)
      names.set(i, rule_.waits_for()[i]);
    auto polled = built->initPolled(static_cast<unsigned>(polled_.size()));
    for (unsigned i = 0; auto& [peer_name, standing] : polled_) {
      polled[i].setNode(peer_name);
      polled[i++].setStanding(standing);
    }
    status_entries entries;
    entries.flag("ready", false, "Whether this node can serve reads now (/readyz)");
    entries.problem("waiting", true, "this node is " + rule_.reason());
    entries.problem(known_to_cluster_code, is_known_to_cluster(),
                    caller_
                      + " runs this cluster, and expects a member at this address; list it in the settings of this node, restart "
                        "this node, and do not bootstrap");
    entries.write("node", built->initOwn(1)[0]);
    collect_problems(*built);
    return built.finish();
  }

  waiting_options options_;
  admission& rule_ = options_.rule;
  std::map<std::string, connector_actor> connectors_; // by `admission::key_of`
  admission::answers answers_;                        // of the poll in flight
  std::map<std::string, schema::Standing> polled_;    // the answers to the previous poll
  backoff retry_{std::chrono::milliseconds{10}, std::chrono::milliseconds{250}};
  caf::actor_clock::time_point started_at_ = clock().now();
  caf::actor_clock::time_point logged_at_ = started_at_;
  caf::actor_clock::time_point permitted_until_{};
  std::string caller_; // the latest member that has dialled this node
  caf::actor_clock::time_point caller_expires_at_{};
  bool has_found_ = false;
  bool is_rereading_ = false;
  caf::actor_clock::time_point failed_read_at_ = started_at_;
  std::string logged_ = rule_.reason();
};

} // namespace

caf::actor spawn_waiting_node(waiting_options options) {
  auto& system = options.host->system();
  return system.spawn<waiting_node>(std::move(options));
}

} // namespace synod
