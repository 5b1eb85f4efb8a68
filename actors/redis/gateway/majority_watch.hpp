// Detects from missing replies that a gateway has lost the majority.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

namespace synod {

/// The majority is *in doubt* from the timeout of a command until the next reply, and lost after `max_silence` without a reply.
/// The gateway then refuses commands at once. A *probe* is a read of the gateway's own. Probes distinguish a lost majority from a
/// cluster that can only read, for example because disks are full. They also detect that a majority is back.
///
/// Bound: one probe per `probe_interval`.
class majority_watch {
public:
  using time_point = std::chrono::steady_clock::time_point;

  static constexpr std::chrono::milliseconds probe_interval{500};

  explicit majority_watch(std::chrono::milliseconds request_timeout) : request_timeout_{request_timeout} {}

  /// Returns a time that is longer than an election.
  std::chrono::milliseconds max_silence() const { return std::max(request_timeout_, std::chrono::milliseconds{5000}); }
  bool is_in_doubt() const { return silent_since_.has_value(); }
  bool is_lost(time_point now) const { return silent_since_ && now - *silent_since_ >= max_silence(); }

  void on_reply(time_point now) {
    last_reply_ = now;
    silent_since_.reset();
  }
  void on_timeout(time_point now) { silent_since_ = silent_since_.value_or(std::max(last_reply_, now - request_timeout_)); }
  void set_lost(time_point now) { silent_since_ = now - max_silence(); }
  /// Call it while commands wait or the majority is in doubt. Returns whether to send a probe now.
  bool start_probe(time_point now) {
    if (now - probed_ < probe_interval || (!is_in_doubt() && now - last_reply_ < probe_interval))
      return false;
    probed_ = now;
    return true;
  }

private:
  std::chrono::milliseconds request_timeout_;
  time_point last_reply_{};
  std::optional<time_point> silent_since_;
  time_point probed_{};
};

} // namespace synod
