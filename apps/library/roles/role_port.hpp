// The port of a user's role.
#pragma once

#include "synod/actors/role/diagnostics/log_throttle.hpp"
#include "synod/actors/role/environment.hpp"
#include "synod/apps/library/roles/client_connection.hpp"
#include "synod/apps/library/roles/role_lifecycle.hpp"
#include "synod/apps/library/roles/timer_queue.hpp"

namespace synod {

/// Implements `client_connection`. The callbacks of sockets are no message handlers, so they only store input, and post a step
/// to the role. Each step serves one read.
///
/// Bounds: `max_clients`, and the buffers of `client_connection`. Clients without a login do not count, or they could lock
/// everybody out. The sockets bound their number.
class role_port : public std::enable_shared_from_this<role_port>, private socket_handler {
public:
  static constexpr const char* idle_timeout_option = "port-idle-timeout";

  struct options {
    std::shared_ptr<sockets> bound;
    environment_ptr environment;
    role_lifecycle_ptr role;
    size_t max_clients;
    std::chrono::milliseconds idle_timeout; ///< 0: none
    delayed_call after;
  };

  explicit role_port(options opts) : options_{std::move(opts)} {}

  /// Starts to accept clients. Throws `std::logic_error` at a second call.
  void start(std::function<void(client_connection)> on_accepted);
  /// Closes the port and all connections, and drops the callbacks.
  void stop();
  /// The names of the entries start with `name`.
  void describe(const std::string& name, status_entries& to) const;

  // For `client_connection`. `count` is `nullopt` for a line.
  void read(uint64_t id, std::optional<size_t> count, std::function<void(std::string)> on_input);
  void write(uint64_t id, std::string bytes);
  void close(uint64_t id);
  bool is_open(uint64_t id) { return find_open(id) != nullptr; }
  login_result log_in(uint64_t id, std::string_view user, std::string_view password);
  std::optional<user_rights> rights(uint64_t id);

private:
  struct client_state {
    std::string input;
    std::optional<size_t> wanted_bytes;        // `nullopt`: a line
    std::function<void(std::string)> on_input; // empty if no read is waiting
    std::optional<login> identity;
    int failed_logins = 0;
    bool has_ended = false;                 // the input is complete
    int idle_checks = 0;                    // without progress, since the end of the input or since `close`
    caf::actor_clock::time_point active_at; // when bytes last arrived, were written, or were sent
    bool is_step_posted = false;
    std::optional<size_t> unsent_at_close; // set after `close`; renewed by each check for progress

    std::optional<std::string> take_input();
  };

  bool on_connect(uint64_t id, std::string remote, std::string local, std::string& refusal) override;
  void on_bytes(uint64_t id, std::string_view bytes) override;
  void on_end(uint64_t id) override;
  void on_sent(uint64_t id) override;
  void on_close(uint64_t id) override;
  void on_turn_end() override {}

  client_state* find_open(uint64_t id);
  bool admit(uint64_t id);
  void note_limit(const char* limit);
  void post_step(uint64_t id);
  void step(uint64_t id);
  void expire_closing();
  void expire_idle();
  caf::actor_clock::time_point now() const { return options_.role->self().clock().now(); }

  options options_;
  caf::actor_addr address_; // of the role
  std::function<void(client_connection)> on_accepted_;
  std::map<uint64_t, client_state> clients_;
  std::set<uint64_t> admitted_; // count towards `max_clients`
  uint64_t refused_ = 0;
  log_throttle warnings_{[this](const std::string& line) { options_.environment->log().warn("{}", line); }};
};

} // namespace synod
