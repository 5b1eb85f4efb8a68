// The secrets, users and certificates of a process, reloaded while it runs.
#pragma once

#include "synod/actors/node/transport/cluster_keys.hpp"
#include "synod/actors/node/transport/tls_stream.hpp"
#include "synod/actors/role/user_table.hpp"

#include <chrono>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace spdlog {
class logger;
}

namespace synod {

/// Loads the files that `secret-file`, `users-file` and `[resp-tls]` name, and reloads them when their content changes.
///
/// A change is loaded once two polls in a row have read the same content, so that a half-written file has no effect. If the new
/// content is invalid, the error is logged once and the previous content stays in use. The getters are safe from any thread.
class credentials {
public:
  static constexpr std::chrono::milliseconds poll_interval{500};

  credentials(std::shared_ptr<const cluster> config, std::shared_ptr<spdlog::logger> log);

  /// Loads the files for the first time. Returns an error that names the file. Only a process with a gateway needs users and
  /// certificates.
  caf::error load(bool has_gateway);
  /// Calls `poll` every `poll_interval` until this object is destroyed. Uses its own thread, because reading a file may block.
  void start_polling();
  /// Reads the files and reloads what has changed.
  void poll();

  std::shared_ptr<const cluster_keys> keys() const { return keys_; }
  /// Returns the present users, or null if the cluster has no users file.
  std::shared_ptr<const user_table> users() const;
  /// Returns the context for the next client, or null if the cluster has no `[resp-tls]`.
  tls_context client_tls() const;

private:
  struct source {
    const char* option;
    std::vector<std::filesystem::path> files;
    caf::error (credentials::*load)();
    std::string loaded{}; // fingerprint of the files at the last attempt to load them
    std::string polled{}; // fingerprint at the last poll
  };

  caf::error load_secrets();
  caf::error load_users();
  caf::error load_client_tls();

  std::shared_ptr<const cluster> config_;
  std::shared_ptr<spdlog::logger> log_;
  std::vector<source> sources_;
  std::shared_ptr<cluster_keys> keys_;
  mutable std::mutex mutex_; // for the next two
  std::shared_ptr<const user_table> users_;
  tls_context client_tls_;
  std::jthread poller_;
};

} // namespace synod
