// The secrets, users and certificates of a process, reloaded while it runs.
#pragma once

#include "synod/actors/role/user_table.hpp"
#include "synod/actors/transport/certificates.hpp"
#include "synod/actors/transport/cluster_keys.hpp"
#include "synod/messages/status.hpp"

#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

namespace spdlog {
class logger;
}

namespace synod {

class registry;

/// Returns the commands that the users file may deny, or an empty set if this program cannot know them.
std::set<std::string> deniable_commands(const cluster& config, const registry& known);
/// Reads a users file. Returns an error that names the file and the line. See `user_table::parse` for `commands`.
caf::expected<user_table> read_users(const std::filesystem::path& file, const std::set<std::string>& commands);

/// Replaces the certificate and the key of `[node-tls]`, unless both paths are empty. `option` names them in an error.
caf::error use_own_certificate(cluster& config, const std::filesystem::path& certificate, const std::filesystem::path& key,
                               const std::string& option);
/// Returns the keys of a tool or a client, with the certificates of `[node-tls]` as they are now, or an error that names the
/// file.
caf::expected<std::shared_ptr<const cluster_keys>> load_client_keys(const cluster& config);

/// Loads the files that `secret-file`, `users-file`, `[resp-tls]` and `[node-tls]` name, and reloads them when their content
/// changes.
///
/// A change is loaded once two polls in a row have read the same content, so that a half-written file has no effect. If the new
/// content is invalid, the previous content stays in use. The error is logged once, and `describe` reports it until it is fixed.
/// The const functions and `request_reload` are safe from any thread.
class credentials {
public:
  static constexpr std::chrono::milliseconds poll_interval{500};
  static constexpr std::chrono::days expiry_notice{14}; ///< a certificate that expires within this time is reported

  /// `commands` is the result of `deniable_commands`. The certificate of `[node-tls]` must name all `nodes`; a client has none.
  credentials(std::shared_ptr<const cluster> config, std::shared_ptr<spdlog::logger> log, std::set<std::string> commands = {},
              std::vector<std::string> nodes = {});

  /// Loads the files for the first time. Returns an error that names the file. A process needs users and certificates only for a
  /// role's port or an HTTP port.
  caf::error load(bool needs_users, bool needs_certificate);
  /// Calls `poll` every `poll_interval` until this object is destroyed. Uses its own thread, because reading a file may block.
  void start_polling();
  /// Reads the files, and reloads those that have changed, or all of them if `is_forced`.
  void poll(bool is_forced = false);
  /// Makes the polling thread reload all files now.
  void request_reload();

  /// For secrets that a program has given. `secrets` must not be empty. Safe from any thread.
  void replace_secrets(const std::vector<std::string>& secrets);

  std::shared_ptr<const cluster_keys> keys() const { return keys_; }
  /// Returns the present users, or null if the cluster has no users file.
  std::shared_ptr<const user_table> users() const;
  /// Returns the context for the next client, or null if the cluster has no `[resp-tls]`.
  tls_context client_tls() const;
  /// Like `client_tls`, but returns null without `http-tls`. The context asks for no certificate, because probes need no login.
  tls_context http_tls() const;
  /// Adds the ids, entries and problems of the credentials to a node's status.
  void describe(schema::NodeStatus::Builder status, status_entries& entries) const;

private:
  struct source {
    const char* option;
    std::vector<std::filesystem::path> files;          // empty if the option is not set
    caf::expected<std::string> (credentials::*load)(); // returns the id of the new content
    std::string loaded{};                              // fingerprint of the files when they were last loaded
    std::string polled{};                              // fingerprint at the last poll
    std::string id = "none";
    std::string failure{}; // of the last attempt
  };

  /// The certificates of a table.
  struct certificate_set {
    const char* table;
    const std::optional<tls_files>& files;
    tls_context context{}; // null if they are not loaded
    validity chain{};
    std::optional<validity> authorities{};
    std::string expiry{}; // the present problem with the dates
  };

  void reload(source& from, bool is_forced);
  caf::expected<std::string> load_secrets();
  std::string secret_ids() const;
  caf::expected<std::string> load_users();
  caf::expected<std::string> load_client_tls();
  caf::expected<std::string> load_node_tls();
  caf::error adopt(certificate_set& into, tls_context context);
  void check_expiry(certificate_set& checked);

  std::shared_ptr<const cluster> config_;
  std::shared_ptr<spdlog::logger> log_;
  std::shared_ptr<cluster_keys> keys_;
  std::set<std::string> commands_;
  std::vector<std::string> nodes_;
  mutable std::mutex mutex_; // for the following members; only the polling thread changes them, except for `is_requested_`
  // and the id of a program's secrets
  std::vector<source> sources_;
  std::shared_ptr<const user_table> users_;
  certificate_set for_clients_{"resp-tls", config_->resp_tls};
  certificate_set for_nodes_{"node-tls", config_->node_tls};
  tls_context http_tls_;
  std::string unusable_; // why other nodes would refuse the certificate of `for_nodes_`
  bool is_requested_ = false;
  std::condition_variable_any requested_;
  std::jthread poller_;
};

} // namespace synod
