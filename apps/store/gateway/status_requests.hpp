// Fetches the node's status for the INFO commands of a gateway's clients.
#pragma once

#include "synod/messages/status.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace synod {

enum class status_scope : uint8_t {
  brief, ///< the node's health, and the entries of the state machine
  whole, ///< costs several times as much
};

/// A status that is already in flight may be older than a command, so the client waits for the next one.
///
/// Bounds: all waiting clients share one request, and requests for a whole status are `min_interval` apart. One entry for each
/// client.
class status_requests {
public:
  using time_point = std::chrono::steady_clock::time_point;

  static constexpr std::chrono::milliseconds min_interval{5};

  /// Starts or continues a client's wait. Returns true, and ends the wait, if its status has arrived.
  bool await(uint64_t client, status_scope needed = status_scope::whole) {
    auto [awaited, is_new] = awaited_.try_emplace(client, requested_ + 1);
    if (is_new) {
      queue_.push_back(client);
      next_scope_ = std::max(next_scope_, needed);
    }
    return received_ >= awaited->second && awaited_.erase(client) > 0;
  }
  void forget(uint64_t client) { awaited_.erase(client); }

  /// Returns the delay with which to send a request for `scope()`, or `nullopt` if none is needed.
  std::optional<time_point::duration> next_request(time_point now) {
    if (is_in_flight() || queue_.empty())
      return std::nullopt;
    ++requested_;
    scope_ = std::exchange(next_scope_, status_scope::brief);
    if (scope_ == status_scope::brief)
      return time_point::duration{0};
    auto send_at = std::max(next_request_, now);
    next_request_ = send_at + min_interval;
    return send_at - now;
  }
  status_scope scope() const { return scope_; }
  bool is_in_flight() const { return requested_ > received_; }
  /// Accepts the reply to the request in flight. Returns the clients that should call `await` again.
  std::vector<uint64_t> on_status(message<schema::NodeStatus> status) {
    latest_ = std::move(status);
    if (scope_ == status_scope::whole)
      latest_whole_ = latest_;
    ++received_;
    auto clients = queue_;
    std::erase_if(queue_, [this](uint64_t client) { return !awaited_.contains(client) || awaited_[client] <= received_; });
    return clients;
  }

  /// Returns the latest status of at least this scope, which is empty before the first one.
  schema::NodeStatus::Reader latest(status_scope needed = status_scope::whole) const {
    auto& found = needed == status_scope::whole ? latest_whole_ : latest_;
    return found ? *found : schema::NodeStatus::Reader{};
  }

private:
  message<schema::NodeStatus> latest_, latest_whole_;
  status_scope scope_ = status_scope::whole; // of the last request
  status_scope next_scope_ = status_scope::brief;
  uint64_t requested_ = 0;
  uint64_t received_ = 0;
  time_point next_request_{};
  std::map<uint64_t, uint64_t> awaited_; // for each client, the value of `received_` that ends its wait
  std::vector<uint64_t> queue_;          // the clients whose status has not arrived
};

} // namespace synod
