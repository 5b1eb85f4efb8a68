// The state behind the functions of `basic_role`.
#pragma once

#include "synod/apps/library/roles/blocking_jobs.hpp"
#include "synod/apps/library/roles/decision_feed.hpp"
#include "synod/apps/library/roles/event_feed.hpp"
#include "synod/apps/library/roles/interception.hpp"
#include "synod/apps/library/roles/role.hpp"
#include "synod/apps/library/roles/role_backend.hpp"
#include "synod/apps/library/roles/role_port.hpp"
#include "synod/apps/library/roles/stored_role_context.hpp"
#include "synod/apps/library/roles/timer_queue.hpp"

#include <deque>
#include <set>

namespace synod {

/// Holds a role's conversation with its node, and passes the other messages of Synod to the role's parts.
///
/// Bounds: one entry for each connected role and for each node id that it has met, and those of `basic_role`.
class role_runtime {
public:
  using signature_ids = std::vector<std::type_index>;
  using leader_callback = std::function<void(const std::optional<leader_info>&)>;

  /// Binds the role's ports. Throws `start_error` if that fails.
  role_runtime(const basic_role& user, caf::scheduled_actor& self, const role_context& context);
  ~role_runtime() { lifecycle_->stop(); }
  static role_runtime& of(basic_role& user) { return *user.runtime_; }

  void start() { lifecycle_->start(); }
  /// Returns `nullopt` if the message is for the role's behavior.
  std::optional<caf::invoke_message_result> consume(caf::mailbox_element& element, bool awaits_response);
  /// Drops all callbacks and handles, which could keep the role alive.
  void stop();

  const role_context& context() const { return context_.get(); }
  const role_lifecycle_ptr& lifecycle() const { return lifecycle_; }
  const std::shared_ptr<role_backend>& backend() const { return backend_; }
  bool is_cut_off() const { return is_cut_off_; }
  /// Returns the ids and names of all nodes that have been connected.
  const cluster& names() const { return names_; }

  /// Returns the entries of the role's own `describe`.
  status_entries own_entries() const;

  timer_id add_timer(std::chrono::nanoseconds delay, std::chrono::nanoseconds interval, std::function<void()> callback);
  void cancel(timer_id timer);
  std::vector<peer> peers_with(const signature_ids& wanted);
  void watch_peers(signature_ids wanted, std::function<void(const peer&)> callback);
  void observe(std::vector<paxos_event::kind> kinds, event_feed::callback callback);
  void watch_leader(leader_callback callback);
  void set_unready_reason(const std::string& unready_reason);
  std::shared_ptr<call_state> submit_blocking(std::move_only_function<void()> job) { return jobs_.submit(std::move(job)); }
  void listen(const std::string& key, std::function<void(client_connection)> on_connect);
  void learn(decision_feed::callbacks learner);
  interception& intercept(std::function<void(paxos_message&)> callback);
  bool has_file(const std::string& kind, const std::string& name) const { return files_.contains({kind, name}); }
  void add_file(const std::string& kind, const std::string& name) { files_.emplace(kind, name); }
  /// Returns a place for the waiting callbacks of a file, which `stop` empties.
  std::deque<std::function<void()>>& new_callback_list() { return file_callbacks_.emplace_back(); }

private:
  struct peer_watch {
    signature_ids wanted;
    std::function<void(const peer&)> callback;
  };

  struct leader_watch {
    leader_callback callback;
    std::optional<leader_info> reported{};
  };

  void on_health(schema::Health::Reader health);
  bool handle(caf::mailbox_element& element);
  void on_peer(const peer& change);
  void notify_watches(const peer& change);
  bool matches(const peer& other, const signature_ids& wanted) const;
  void report_readiness() const;
  void on_timeout();
  void set_timeout();
  delayed_call timers_for_part();
  message<schema::RoleStatus> status() const;

  const basic_role& user_;
  caf::scheduled_actor& self_;
  stored_role_context context_;
  role_lifecycle_ptr lifecycle_;
  std::shared_ptr<role_backend> backend_;
  blocking_jobs jobs_;
  timer_queue timers_;
  std::map<std::string, std::shared_ptr<role_port>> ports_;
  std::set<std::pair<std::string, std::string>> files_;
  std::deque<std::deque<std::function<void()>>> file_callbacks_;
  std::optional<decision_feed> decisions_;
  std::map<std::pair<node_id, std::string>, peer> peers_;
  std::deque<peer_watch> watches_; // A callback may add a watch.
  std::deque<leader_watch> leader_watches_;
  std::optional<event_feed> events_;
  std::optional<interception> interception_;
  cluster names_;
  node_actor node_;
  std::string unready_reason_;
  bool is_cut_off_ = false;
  bool has_warned_of_interface_ = false;
};

} // namespace synod
