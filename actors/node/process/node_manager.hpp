// The node actor: the roles of one node, and the links to other nodes.
#pragma once

#include "synod/actors/node/health/health_history.hpp"
#include "synod/actors/node/links/hello_exchange.hpp"
#include "synod/actors/node/links/link_table.hpp"
#include "synod/actors/node/members/healing.hpp"
#include "synod/actors/role/events.hpp"

#include <caf/all.hpp>

namespace synod {

/// The calls from a node actor to the program that runs it.
struct service_hooks {
  std::function<void()> leave{}; ///< shuts the process down after the node was removed
  std::function<void(const std::string& text)> report_status = [](auto&) {}; ///< for the service manager
  std::function<void()> report_alive = [] {}; ///< for a watchdog; called every second, unless all nodes are in this process
};

struct local_role {
  std::string name;
  caf::actor handle;
  bool explains = false; ///< whether the role answers explain_atom
};

/// Returns the actor of the role with that name, or null.
caf::actor find_role(const std::vector<local_role>& roles, std::string_view name);

/// Maintains the links to other nodes, and sends each local role a `peer` message when a role becomes reachable or unreachable.
/// Roles therefore never deal with addresses or connections.
///
/// The actor sends messages, sets timers and submits disk jobs for three parts:
/// - Links: `link_table` decides when and where to connect, and `hello_exchange` which peers to accept.
/// - Members: `membership` learns configurations from the replica and from hellos, `answer_change` serves synod-ctl, and
///   `healing` replaces members that have lost their data.
/// - Health: `health_probes` finds out what the node can serve, and `health_history` when that is a problem.
///
/// The hello has two steps: the nodes check each other, then exchange their role handles. After learning a data directory or a
/// configuration, a node repeats step 1 with all peers. They learn it too, or disconnect if it conflicts with what they know.
///
/// A clone is a process on a copy of a member's data directory. Three rules keep it away from the real cluster:
/// - A node that has moved connects only to the addresses in its cluster file, and to those that were decided after its move.
/// - A node believes a member only if it has connected to that process itself, or the process announces the right address.
/// - A second process never replaces a connected one that answers within a second.
class node_manager : public node_actor::base {
public:
  struct role_replies {
    std::vector<message<schema::RoleStatus>> received;
    std::vector<std::string> silent_roles{};
  };

  struct options {
    std::shared_ptr<const cluster> file; ///< the cluster file, without decided changes
    membership members;                  ///< the configurations known at the start
    std::filesystem::path directory;     ///< the data directory
    node_id self = 0;
    std::vector<local_role> roles;
    bool connects = true;      ///< false if all nodes are in this process (see `process::introduce`)
    uint64_t seed = 1;         ///< for jitter
    bool has_previous = false; ///< the data directory holds data that was set aside
    link_table::transport links;
    std::shared_ptr<peer_identities> known;
    release own_release;         ///< the versions and commands of this program
    environment* host = nullptr; ///< receives the events; required, must outlive the node
    disk* files = nullptr;       ///< stores `known` and `members`; must outlive the node
    std::shared_ptr<spdlog::logger> log;
    std::function<void(const std::string& why)> fatal; ///< exits the process, e.g. after a role or the disk failed
    /// Exits the process because its directory is unusable. With `heals`, the next start will set the data aside.
    std::function<void(const std::string& why, bool heals)> refuse_directory;
    std::function<caf::error()> mark_as_older_copy;    ///< blocks
    std::function<caf::expected<cluster>()> read_file; ///< reads the cluster file again, and blocks; may be empty
    service_hooks service;
    /// Adds memory, credentials and the entries of the process to a status. May be empty.
    std::function<void(schema::NodeStatus::Builder, status_entries&)> describe_process;
    int64_t last_backup_ms = 0;                              ///< as stored in `last_backup_file`
    void (*tamper_with_healing)(successor_facts&) = nullptr; ///< for tests only
  };

  static constexpr const char* last_backup_file = "last-backup";

  node_manager(caf::actor_config& config, options opts);

  behavior_type make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "node"; }

  const membership& members() const { return options_.members; }

  /// Returns the reply to `status_atom`, given those of the roles. The simulator uses it, because messages would change a run.
  message<schema::NodeStatus> status(const role_replies& replies) const;

private:
  using handle = caf::strong_actor_ptr;
  using handles = std::vector<handle>;
  using hello_promise = caf::typed_response_promise<message<schema::Hello>, handles>;
  using status_promise = caf::typed_response_promise<message<schema::NodeStatus>>;

  const node_description& self() const { return *config_->find(options_.self); }
  void on_down(const caf::down_msg& down);
  void on_tick();
  void send_to_peers(const auto&... content);
  disk::completion when_stored(std::function<void()> then, std::function<void()> when_full = {});

  // local roles
  void forward_to_replica(caf::message content);
  void on_peer_in_process(const peer& change);
  void notify_roles(const peer& change);

  // members
  bool learn(const configurations& reported);
  void store_members();
  void update_links();
  change_context knowledge() const;
  void forget_links();
  message<schema::ChangeState> on_change(const message<schema::Change>& requested);
  void on_performed(const message<schema::Performed>& reported);
  void on_durable(const message<schema::Durable>& reported);
  void leave_if_not_needed();
  void check_files();
  void send_record_number();
  void store_record_numbers();

  // health
  message<schema::Health> health() const;
  void on_probe_timer();
  void send_probes();
  void on_probe_read(const message<schema::QueryReplies>& replies);
  void report_health(const message<schema::Health>& judged);
  void on_stopping(node_id stopping);
  void on_backup();

  // status
  status_promise ask_roles(std::optional<slot_number> explained);

  // connecting (node_manager_links.cpp)
  void connect(node_id other);
  void connect_instead(node_id other);
  void connect_later(node_id other);
  void abandon_attempt(node_id other);
  bool link_up(const handle& actor, schema::Hello::Reader hello, const handles& roles);
  void link_down(node_id other, const std::string& why);

  // searching for members (node_manager_links.cpp)
  void search_members();
  void on_search_reply(schema::Hello::Reader hello);

  // sending hellos (node_manager_links.cpp)
  void start_hello(node_id other, const handle& to);
  void exchange_roles(node_id other, const handle& to);
  void repeat_hellos();
  void send_hello(node_id other, const handle& to, const message<schema::Hello>& hello, const handles& roles,
                  std::function<void(const message<schema::Hello>&, const handles&)> then);
  std::optional<std::string> check_reply(node_id other, const handle& from, schema::Hello::Reader hello);
  void disconnect(node_id other, const handle& from, schema::Hello::Reader reply, const std::string& why);
  void send_refusal(const handle& to, const std::string& why);

  // receiving hellos (node_manager_links.cpp)
  hello_promise on_hello(const message<schema::Hello>& hello, const handles& roles);
  void answer(const message<schema::Hello>& hello, const handles& roles, const handle& from, hello_promise promise);
  void reject(schema::Hello::Reader hello, const handle& from, const std::string& why, hello_promise promise);

  // examining hellos (node_manager_links.cpp)
  std::optional<std::string> check_address(schema::Hello::Reader hello) const;
  std::optional<std::string> check(schema::Hello::Reader hello) const;
  std::optional<std::string> examine(schema::Hello::Reader hello, const handle& from);
  void exit_as_older_copy(const std::string& witness, const handle& from, directory_history::start missing);
  void take_evidence(schema::Hello::Reader hello);
  void store_identities(std::function<void()> then);
  message<schema::Hello> accepting() const;
  handles role_handles() const;

  options options_;
  event_reporter events_;
  std::shared_ptr<const cluster> config_; // the cluster with its current members

  // links
  hello_exchange hello_;
  link_table links_;
  std::set<node_id> in_process_;           // the other nodes that run in this process
  bool has_met_member_ = false;            // a member has been connected since this start
  bool is_searching_ = false;              // a request of `search_members` is in flight
  bool is_voting_copy_ = false;            // this node has taken part with an older copy, so it notifies its peers and exits
  bool is_storing_record_numbers_ = false; // the durable records of other nodes are being written
  uint64_t submitted_revision_ = 0;        // of the identities in the latest disk job of `store_identities`

  // members
  healing healing_{*options_.log, options_.tamper_with_healing};
  caf::actor_clock::time_point awaited_until_{};             // synod-ctl may ask again until then, so a removed node stays
  message<schema::Performed> last_report_;                   // the local replica's latest report
  caf::actor_clock::time_point learned_at_{};                // when this node learned the latest configuration
  bool retry_store_ = false;                                 // the disk was full; store the members again on the next tick
  std::shared_ptr<const cluster> next_file_ = options_.file; // the cluster file as the next start will find it
  bool is_reading_file_ = false;

  // health
  health_probes probes_{self(), config_->election_time(), config_->options_of("leader").duration("min-timeout")};
  health_probes::time_point round_start_{};
  health_history history_{self(), clock().now()};
};

} // namespace synod
