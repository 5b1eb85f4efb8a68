// A node's side of the competition for a singleton.
#pragma once

#include "synod/apps/library/call_backend.hpp"

#include <variant>

namespace synod {

/// Acquires, renews and releases a singleton with the commands of messages/reserved_commands.hpp. The owner sends the calls.
///
/// A candidate reads the token and the number of renewals. If neither changes for the holder's ttl, it replaces the holder, on
/// the condition that both are still the same. The holder had sent its last renewal before the candidate saw it. So the tenure,
/// which is shorter than the ttl and counts from that sending, has ended. Each side uses only its own clock.
///
/// Bound: one call in flight. Not thread-safe.
class singleton_election {
public:
  using time = tenure::time;

  static constexpr std::chrono::milliseconds min_ttl{100};
  static constexpr std::chrono::milliseconds max_ttl = std::chrono::hours{1};
  /// A node that stops waits this long for the release.
  static constexpr std::chrono::seconds release_time{1};

  struct options {
    std::string name;
    std::chrono::milliseconds ttl;
    int64_t drift_per_million; ///< `lease-clock-drift`
    /// Returns false while the candidate's node is no member. An operator does not expect any work on such a node.
    std::function<bool()> may_hold = [] { return true; };
  };

  /// Throws `std::invalid_argument` if the name or the ttl is outside its range.
  singleton_election(options opts, std::function<time()> clock);

  /// Returns how often the owner should call `next_call`, and check the tenure.
  std::chrono::milliseconds tick_interval() const { return std::min(options_.ttl / 20, std::chrono::milliseconds{50}); }

  /// Returns the call to send now, or `nullopt`.
  std::optional<call_request> next_call(int64_t wall_clock_ms);
  /// Takes the outcome of that call. Returns the text of an error that needs an operator, once, or `nullopt`.
  std::optional<std::string> on_outcome(call_state& call);

  /// Returns the tenure from its start until `on_finished`, or null. The owner runs the singleton's work meanwhile.
  std::shared_ptr<tenure> current() const;
  /// Reports that the work has stopped. The singleton is then released.
  void on_finished();

  /// Ends the tenure, and starts no further one.
  void stop();
  /// Returns whether `stop` was called and nothing is left to release.
  bool has_stopped() const { return is_stopping_ && std::holds_alternative<watching>(state_); }

private:
  struct watching {
    int64_t token = -1;
    int64_t renewals = 0;
    time since{};             // when these two were first seen
    bool may_acquire = false; // the singleton is free, or its holder's tenure has ended
  };
  struct acquiring {
    int64_t token;
  };
  struct holding {
    std::shared_ptr<tenure> held;
  };
  struct releasing {
    int64_t token;
  };

  call_request write(std::string_view command, std::initializer_list<int64_t> numbers) const;
  void on_reply(const reply_value& reply);
  void on_holder(watching& seen, const reply_value& reply);
  time poll_interval() const { return 2 * tick_interval(); }

  options options_;
  std::function<time()> clock_;
  time held_for_;
  std::variant<watching, acquiring, holding, releasing> state_ = watching{};
  std::optional<size_t> in_flight_; // the index of the state that has sent the call
  time sent_at_{};
  time next_call_at_{};
  time pause_after_release_{};
  std::string last_error_;
  bool is_stopping_ = false;
};

} // namespace synod
