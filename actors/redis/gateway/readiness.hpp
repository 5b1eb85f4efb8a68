// Whether a gateway's node is ready.
#pragma once

#include "synod/messages/status.hpp"

#include <chrono>
#include <utility>

namespace synod {

/// Follows the health reports of the gateway's node. They are the gateway's only knowledge about the majority.
///
/// A gateway that is cut off disconnects its clients twice, because the other sentinels may send them back for two more rounds.
/// Commands are refused only after the second time. A library that gets an error would stay connected, or exit.
/// A client that arrives even later gets errors for `max_refusal_time`, and is then disconnected too.
class readiness {
public:
  using time_point = std::chrono::steady_clock::time_point;

  static constexpr std::chrono::milliseconds startup_time{1300};
  static constexpr std::chrono::milliseconds min_freeze{800}, max_resume_time{3000};
  static constexpr std::chrono::seconds max_backlog_time{30};
  static constexpr unsigned resume_ticks = 2; // Ticks count instead of time, because the loop reads its sockets between them.

  static constexpr uint64_t reports_until_refusal = 4;
  static constexpr std::chrono::seconds max_refusal_time{2};

  enum class action { none, disconnect_all, disconnect_writers, disconnect_refused, resume };

  void start(time_point now) { started_ = ticked_ = now; }
  /// After a freeze, the gateway resumes until its backlog of connections has been empty once, or for `max_backlog_time`.
  void on_tick(time_point now, bool has_backlog) {
    auto was_frozen = now - std::exchange(ticked_, now) >= min_freeze;
    if (was_frozen)
      resumed_ = now;
    if (was_frozen || has_old_backlog_) {
      has_old_backlog_ = has_backlog && now - resumed_ < max_backlog_time;
      remaining_ticks_ = resume_ticks;
    } else if (remaining_ticks_ > 0) {
      --remaining_ticks_;
    }
  }
  /// Notes that a client has closed its connection. After a freeze, thousands of such connections may wait in the kernel.
  void on_end_of_input() {
    if (remaining_ticks_ > 0 && ticked_ - resumed_ < max_resume_time)
      remaining_ticks_ = resume_ticks + 1;
  }
  /// Returns whether the process was frozen until a moment ago. Its sockets may then have commands whose clients have given up.
  bool is_resuming(time_point now) const { return now - ticked_ >= min_freeze || remaining_ticks_ > 0; }
  void shut_down() { is_shutting_down_ = true; }
  action on_health(schema::Health::Reader health) {
    accept_quorum_ = health.getAcceptQuorum();
    was_ready_ |= health.getNoReads().size() == 0;
    if (!health.getIsCutOff())
      return std::exchange(cut_off_reports_, 0) > 0 ? action::resume : action::none;
    if (++cut_off_reports_ == 1 || cut_off_reports_ == reports_until_refusal)
      return action::disconnect_all;
    return refuses_commands() ? action::disconnect_refused : action::disconnect_writers;
  }

  /// Returns whether the node has just started and may turn ready in a moment.
  bool is_starting(time_point now) const { return !was_ready_ && !is_shutting_down_ && now - started_ < startup_time; }
  /// Returns whether the node has been ready, and is not shutting down.
  bool is_in_service() const { return was_ready_ && !is_shutting_down_; }
  bool is_cut_off() const { return cut_off_reports_ > 0; }
  bool refuses_commands() const { return cut_off_reports_ >= reports_until_refusal; }
  /// Returns the number of acceptors that store each acknowledged write.
  int accept_quorum() const { return accept_quorum_; }
  time_point started() const { return started_; }

private:
  time_point started_{};
  time_point ticked_{};
  time_point resumed_{};
  unsigned remaining_ticks_ = 0; // of resuming
  bool has_old_backlog_ = false; // connections from the time of a freeze may still wait
  int accept_quorum_ = 1;
  bool was_ready_ = false;
  uint64_t cut_off_reports_ = 0; // consecutive ones
  bool is_shutting_down_ = false;
};

} // namespace synod
