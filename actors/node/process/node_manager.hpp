// The node actor: the roles of one node, and the links to other nodes.
#pragma once

#include "synod/actors/node/health/health_probes.hpp"
#include "synod/actors/node/links/hello_exchange.hpp"
#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/node/storage/peer_identities.hpp"
#include "synod/actors/role/backoff.hpp"
#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/events.hpp"
#include "synod/actors/transport/connector.hpp"
#include "synod/actors/transport/remote_link.hpp"
#include "synod/messages/roles.hpp"
#include "synod/messages/status.hpp"

#include <caf/all.hpp>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

namespace spdlog {
class logger;
}

namespace synod {

/// Maintains the links to other nodes, and sends each local role a `peer` message when a role becomes reachable or unreachable.
/// Roles therefore never deal with addresses or connections.
///
/// Of two members, the one that was added later connects; on a tie, the one whose name sorts first. A joiner (a joining or
/// removed node) connects to all members. The hello (hello.hpp) has two steps: the nodes check each other, then exchange their
/// role handles. A lost connection is retried with backoff and yields new handles. After learning a data directory or a
/// configuration, a node repeats step 1 with all peers. They learn it too, or disconnect if it conflicts with what they know.
///
/// A clone is a process on a copy of a member's data directory. Three rules keep it away from the real cluster (node_hello.cpp):
/// - A node that has moved connects only to the addresses in its cluster file, and to those that were decided after its move.
/// - A node believes a member only if it has reached that process by connecting itself, or the process announces the right
/// address.
/// - A second process never replaces a connected one that answers within a second.
///
/// The node learns configurations from its replica and from hellos (node_members.cpp), and proposes changes for synod-ctl
/// (node_changes.cpp). A removed node stops when its data is no longer needed (`membership::may_leave`).
///
/// The node probes its own health (node_health.cpp), and combines the status of its roles (node_status.cpp).
///
/// Bounds: one link for each member plus `max_joiners`; `max_strangers` names of refused non-members; one change at a time.
class node_manager : public node_actor::base {
public:
  struct local_role {
    std::string name;
    caf::actor handle;
    bool explains = false; ///< whether the role answers explain_atom
  };

  /// The functions of the transport. The simulator replaces them.
  struct transport {
    std::function<connector_actor(const std::string& peer)> make_connector; ///< required if `options::connects`
    decltype(&remote_link::close_of) close_of = remote_link::close_of;
    decltype(&remote_link::is_gone) is_gone = remote_link::is_gone;
    decltype(&remote_link::silence_of) silence_of = remote_link::silence_of;
  };

  struct options {
    std::shared_ptr<const cluster> file; ///< the cluster file, without decided changes
    membership members;                  ///< the configurations known at the start
    std::filesystem::path directory;     ///< the data directory
    node_id self = 0;
    std::vector<local_role> roles;
    bool connects = true; ///< false if all nodes are in this process (see `process::introduce`)
    uint64_t seed = 1;    ///< for jitter
    uint64_t token = 0;   ///< identifies this node's data directory
    transport links;
    std::shared_ptr<peer_identities> known;
    release own_release;         ///< the versions and commands of this program
    environment* host = nullptr; ///< receives the events; required, must outlive the node
    disk* files = nullptr;       ///< stores `known` and `members`; must outlive the node
    std::shared_ptr<spdlog::logger> log;
    std::function<void(const std::string& why)> fatal;            ///< exits the process, e.g. after a role or the disk failed
    std::function<void(const std::string& why)> refuse_directory; ///< exits the process because its directory is an older copy
    std::function<void(const std::string& text)> report_status;   ///< for the service manager; may be empty
    std::function<void()> leave;                                  ///< shuts the process down after the node was removed
    /// Adds memory, credentials and the entries of the process to a status. May be empty.
    std::function<void(schema::NodeStatus::Builder, status_entries&)> describe_process;
    int64_t last_backup_ms = 0;         ///< as stored in `last_backup_file`
    std::function<void()> report_alive; ///< called every second, for a watchdog; may be empty
  };

  static constexpr const char* last_backup_file = "last-backup";

  node_manager(caf::actor_config& config, options opts);

  behavior_type make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "node"; }

  const membership& members() const { return options_.members; }

  /// Returns the reply to `get_atom`.
  message<schema::Hello> opening() const { return hello_.opening(); }
  /// Returns the reply to `status_atom`, given those of the roles. The simulator uses it, because messages would change a run.
  message<schema::NodeStatus> status(std::vector<message<schema::RoleStatus>> roles) const {
    return write_status({std::move(roles), {}});
  }

private:
  using handles = std::vector<caf::strong_actor_ptr>;

  /// The state of the connection to one peer.
  struct link {
    std::string name;
    endpoint address;
    connector_actor connector;    // null if the peer connects to this node
    std::optional<member> joiner; // set if the peer is not a member; from its hello
    uint64_t token = 0;           // identifies the peer's data directory; from its hello
    uint64_t start = 0;           // number of the peer's current start; from its hello
    uint64_t trusted_start = 0;   // a start of the peer whose address needs no check, because this node has reached it
    node_id found_instead = 0;    // another node of the same name that the latest attempt has reached
    endpoint announced;           // the peer's address; from its hello
    cluster_version newest;       // the newest version that the peer supports; from its hello
    caf::strong_actor_ptr other;  // the peer's node actor; null while disconnected
    std::vector<std::string> roles;
    std::optional<std::string> problem;     // why the peer was refused
    caf::actor_clock::time_point refused{}; // time of the latest refusal
    caf::actor_clock::time_point lost_at{}; // time of the latest disconnection
    bool absence_logged = false;            // the peer's absence has been logged
    backoff retry_backoff{std::chrono::milliseconds{50}, std::chrono::milliseconds{1000}};
    bool is_connecting = false;     // a connection attempt or its hello is in progress
    bool uses_file_address = false; // the latest attempt used the cluster file's address instead of the decided one
  };

  using hello_promise = caf::typed_response_promise<message<schema::Hello>, handles>;
  using status_promise = caf::typed_response_promise<message<schema::NodeStatus>>;

  // connecting and the hello (node_hello.cpp)
  void connect(node_id other);
  std::optional<endpoint> next_address(node_id other);
  void connect_instead(node_id other);
  void connect_later(node_id other);
  void abandon_attempt(node_id other);
  void start_hello(node_id other, const node_actor& to);
  void exchange_roles(node_id other, const node_actor& to);
  void send_hello(node_id other, const node_actor& to, const message<schema::Hello>& hello, const handles& roles,
                  std::function<void(const message<schema::Hello>&, const handles&)> then);
  std::optional<std::string> check_reply(node_id other, const caf::strong_actor_ptr& from, schema::Hello::Reader hello);
  void disconnect(node_id other, const node_actor& from, const std::string& why, bool notify_peer);
  void send_refusal(const node_actor& to, const std::string& why);
  void repeat_hellos();
  hello_promise on_hello(const message<schema::Hello>& hello, const handles& roles);
  void answer(const message<schema::Hello>& hello, const handles& roles, const caf::strong_actor_ptr& from,
              hello_promise promise);
  void reject(schema::Hello::Reader hello, const caf::strong_actor_ptr& from, const std::string& why, hello_promise promise);
  bool is_second_process(schema::Hello::Reader hello) const;
  std::optional<std::string> check_address(schema::Hello::Reader hello) const;
  std::optional<std::string> check(schema::Hello::Reader hello) const;
  std::optional<std::string> examine(schema::Hello::Reader hello, const caf::strong_actor_ptr& from);
  void exit_as_older_copy(const std::string& witness, const caf::strong_actor_ptr& from, directory_history::start missing);
  void take_evidence(schema::Hello::Reader hello);
  void store_identities(std::function<void()> then);
  void refuse(node_id other, const std::string& why);
  void log_stranger(const std::string& name, const std::string& why);
  message<schema::Hello> accepting() const;
  handles role_handles() const;

  // links and timer (node.cpp)
  bool ensure_link(node_id other, const schema::Hello::Reader& hello);
  bool link_up(node_id other, caf::strong_actor_ptr actor, const schema::Hello::Reader& hello, const handles& roles);
  void link_down(node_id other, const std::string& why);
  disk::completion when_stored(std::function<void()> then, std::function<void()> when_full = {});
  void on_tick();
  void send_record();
  void store_records();
  void on_peer_in_process(const peer& change);
  void notify_roles(const peer& change);
  void forward_to_replica(caf::message content);
  const node_description& self() const { return *config_->find(options_.self); }

  // health (node_health.cpp)
  void on_probe_timer();
  void send_probes();
  void on_probe_read(const message<schema::QueryReplies>& replies);
  void on_stopping(node_id stopping);
  void announce_stop();
  void on_backup();
  message<schema::Health> health() const;
  void report_health();
  void log_majority(bool has_quorum);

  // status (node_status.cpp)
  struct role_replies {
    std::vector<message<schema::RoleStatus>> received;
    std::vector<std::string> silent_roles;
  };
  status_promise ask_roles(std::optional<slot_number> explained);
  message<schema::NodeStatus> write_status(const role_replies& replies) const;
  handles connected_members() const;
  void write_connections(schema::NodeStatus::Builder to) const;
  status_entries own_entries(schema::Health::Reader health) const;
  void add_problems(status_entries& to, const role_replies& replies) const;

  // learning configurations (node_members.cpp)
  bool learn(const configurations& reported);
  void store_members();
  void update_links();
  void note_hello(node_id other, const schema::Hello::Reader& hello);
  bool connects_to(const member& other) const;
  bool is_needed(node_id other) const;
  void forget_links();
  void on_performed(const message<schema::Performed>& reported);
  void on_durable(const message<schema::Durable>& reported);
  void leave_if_not_needed();

  // changes requested by synod-ctl (node_changes.cpp)
  struct pending_change {
    message<schema::Change> requested;
    caf::actor_clock::time_point started_at{};
    std::optional<configuration> proposed{};
    caf::actor_clock::time_point retry_at{};  // when to repeat the proposal
    caf::actor_clock::time_point polled_at{}; // when synod-ctl last asked for the state
    schema::ChangeState::Outcome outcome = schema::ChangeState::Outcome::WAITS;
    std::string text{};
    cluster_version raised_to{}; // the version that was proposed
  };
  message<schema::ChangeState> on_change(const message<schema::Change>& requested);
  static message<schema::ChangeState> state_of(const pending_change& pending);
  bool is_change_awaited() const;
  void advance(pending_change& pending);
  void propose(pending_change& pending);
  void await_decision(pending_change& pending);
  void move_leader(pending_change& pending);
  std::optional<std::string> lagging_replica(const configuration& next) const;
  std::optional<std::string> quorum_problem(const configuration& next, const node_set& reachable) const;
  std::optional<std::string> exposed_address(const configuration& next) const;
  std::vector<member> joiners_named(const std::string& name) const;
  std::optional<configuration> earlier_removal(const pending_change& pending) const;
  std::optional<std::string> missing_snapshots() const;
  uint64_t window() const { return static_cast<uint64_t>(config_->options_of("replica").number("window")); }
  std::optional<std::string> cannot_propose_now(const configuration& next) const;
  node_set reachable(caf::actor_clock::time_point active_since = {}) const;
  caf::actor role(const std::string& name) const;

  // versions (node_versions.cpp)
  cluster_version version_in_use() const;
  std::optional<std::string> outdated_replica(const configuration& next) const;
  void raise_version(pending_change& pending);

  static constexpr std::chrono::seconds change_grace_period{5};   // Time for a node that has just started to connect or catch up.
  static constexpr std::chrono::seconds absence_warning_delay{5}; // A shorter absence of a peer or a majority is no problem.
  static constexpr size_t max_strangers = 64;
  static constexpr size_t max_joiners = 64;

  options options_;
  event_reporter events_;
  std::shared_ptr<const cluster> config_; // the cluster with its current members
  hello_exchange hello_;
  std::map<node_id, slot_number> performed_;  // slot_out of the local replica and of the joiners' replicas
  message<schema::Performed> last_report_;    // the local replica's latest report
  slot_number slots_behind_ = 0;              // the local replica's lag, according to that report
  caf::actor_clock::time_point learned_at_{}; // when this node learned the latest configuration
  bool is_leaving_ = false;
  bool has_met_member_ = false; // since this start
  bool is_voting_copy_ = false; // this node notifies its peers and then exits
  std::optional<pending_change> change_;
  std::map<node_id, link> links_;
  std::set<node_id> in_process_;    // the other nodes that run in this process
  std::set<std::string> strangers_; // refused non-members that have been logged
  bool is_running_ = false;         // `make_behavior` has run
  caf::actor_clock::time_point started_{};
  health_probes probes_{self(), config_->election_time()};
  caf::actor_clock::time_point probed_at_{};   // by the timer
  caf::actor_clock::time_point majority_at_{}; // when a majority last answered, or when the process started or resumed
  caf::actor_clock::time_point leader_at_{};   // likewise for the heartbeats of a leader
  std::optional<bool> has_majority_;           // as last logged
  bool is_storing_records_ = false;            // the durable records of other nodes are being written
  uint64_t submitted_revision_ = 0;            // of the identities in the latest disk job of `store_identities`
  bool retry_store_ = false;                   // the disk was full; store the members again on the next tick
  std::minstd_rand random_;
};

} // namespace synod
