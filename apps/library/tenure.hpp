// The time for which one node holds a singleton.
#pragma once

#include "synod/apps/library/future.hpp"

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

namespace synod {

/// The options of a singleton.
struct singleton_options {
  /// Another node takes over after it has seen no renewal for this time: at least 100 ms, and at most an hour. Choose several
  /// times the duration of an election, because the holder cannot renew during one.
  std::chrono::milliseconds ttl{5000};
};

/// The right of one node to act as a singleton. Thread-safe.
///
/// The holder counts by its own clock, from the moment at which it sent its last successful renewal. A tenure ends before another
/// one can start, if the rates of all clocks stay within `lease-clock-drift`. However, a process can be paused between `is_held`
/// and its next action, and then acts too late. Only the fencing token protects against that. Replicas refuse a call with a stale
/// token. Pass the token to other systems too, and let them refuse a token that is lower than one that they have seen.
class tenure : public std::enable_shared_from_this<tenure> {
public:
  using time = std::chrono::nanoseconds; ///< of `environment::boot_clock`

  /// The function of a singleton may clean up with further calls, but must not delay a stop if no majority answers. This time
  /// starts when the function first waits for a call after the end of its tenure.
  static constexpr std::chrono::milliseconds cleanup_time{500};

  tenure(std::string name, int64_t token, time until, std::function<time()> clock)
    : name_{std::move(name)}, token_{token}, clock_{std::move(clock)}, until_{until} {}

  const std::string& name() const { return name_; }
  /// Returns a number that is higher for each later tenure. The number is at least the time of the tenure's start in milliseconds
  /// since 1970. Tokens therefore also rise after a restore from a backup, unless a wall clock was wrong by more than the outage.
  int64_t fencing_token() const { return token_; }

  /// Returns false once the tenure has expired, or its node is stopping. The result then never changes again.
  bool is_held() const;
  /// Waits for `pause`, or until the tenure ends. Returns `is_held()`. Throws `std::logic_error` in the loop's thread.
  template <class Rep, class Period>
  bool wait_for(std::chrono::duration<Rep, Period> pause) const {
    return wait(bounded(pause));
  }

private:
  friend class call_state;
  friend class singleton_election;

  bool wait(time pause) const;
  /// Returns whether the function may wait for a call now. The first use after the end starts the `cleanup_time`.
  bool grant_wait();
  /// Has no effect after the end.
  void extend(time until);
  void end();

  std::string name_;
  int64_t token_;
  std::function<time()> clock_;
  mutable std::mutex mutex_;
  mutable std::condition_variable ended_;
  time until_;
  time cleanup_deadline_ = time::max();
};

class singleton_threads;

/// A node's part in a singleton function. The destructor calls `stop`.
class [[nodiscard]] running_singleton {
public:
  running_singleton() = default;
  explicit running_singleton(std::shared_ptr<singleton_threads> threads) : threads_{std::move(threads)} {}
  running_singleton(running_singleton&&) = default;
  running_singleton& operator=(running_singleton&& other) noexcept;
  ~running_singleton() { stop(); }

  /// Returns whether this node holds the singleton now.
  bool is_active() const;
  /// Ends the tenure, waits until the function has returned, and lets another node take over at once. From the function itself
  /// or from the loop's thread, it does not wait.
  void stop();

private:
  std::shared_ptr<singleton_threads> threads_;
};

} // namespace synod
