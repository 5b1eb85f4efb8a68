// Fetches the node's status for the INFO commands of a gateway's clients.
#pragma once

#include "synod/messages/status.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace synod {

/// Each scope costs several times as much as the previous one.
enum class status_scope : uint8_t {
  health,  ///< of the node
  machine, ///< also the entries of the state machine
  whole,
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
    scope_ = std::exchange(next_scope_, status_scope::health);
    if (scope_ != status_scope::whole)
      return time_point::duration{0};
    auto send_at = std::max(next_request_, now);
    next_request_ = send_at + min_interval;
    return send_at - now;
  }
  status_scope scope() const { return scope_; }
  bool is_in_flight() const { return requested_ > received_; }
  /// Accepts the reply to the request in flight. Returns the clients that should call `await` again.
  std::vector<uint64_t> on_status(const message<schema::NodeStatus>& status) {
    std::fill_n(latest_.begin(), std::to_underlying(scope_) + 1, status);
    ++received_;
    auto clients = queue_;
    std::erase_if(queue_, [this](uint64_t client) { return !awaited_.contains(client) || awaited_[client] <= received_; });
    return clients;
  }

  /// Returns the latest status of at least this scope, which is empty before the first one.
  schema::NodeStatus::Reader latest(status_scope needed = status_scope::whole) const {
    auto& found = latest_[std::to_underlying(needed)];
    return found ? *found : schema::NodeStatus::Reader{};
  }

private:
  std::array<message<schema::NodeStatus>, 3> latest_; // by scope
  status_scope scope_ = status_scope::whole;          // of the last request
  status_scope next_scope_ = status_scope::health;
  uint64_t requested_ = 0;
  uint64_t received_ = 0;
  time_point next_request_{};
  std::map<uint64_t, uint64_t> awaited_; // for each client, the value of `received_` that ends its wait
  std::vector<uint64_t> queue_;          // the clients whose status has not arrived
};

} // namespace synod
