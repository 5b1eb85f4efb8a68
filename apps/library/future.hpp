// The result of a call, which arrives later.
#pragma once

#include "synod/apps/library/awaitable.hpp"
#include "synod/apps/library/result_encoding.hpp"

#include <atomic>
#include <condition_variable>
#include <exception>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>

namespace synod {

class tenure;

/// The reason why `future::wait_for` has returned.
enum class wait_status {
  ready,        ///< the call has a result or an error
  timeout,      ///< the limit of this wait has passed; the call continues
  tenure_ended, ///< only in the function of a singleton: its `tenure::cleanup_time` has passed; the call continues
};

/// \cond
/// The outcome that a call and its futures share. Thread-safe. Only the first completion counts.
class call_state {
public:
  void succeed(reply_value reply) { complete(std::move(reply), nullptr); }
  void fail(std::exception_ptr why) { complete({}, std::move(why)); }

  /// Lets waiting threads fail the call soon after its deadline, because the loop may be blocked. Must precede every wait.
  void set_deadline(std::chrono::steady_clock::time_point deadline, bool is_write, std::optional<uint8_t> group = std::nullopt) {
    deadline_ = deadline;
    is_write_ = is_write;
    group_ = group;
  }
  /// Makes this call end like a write that was sent and has the deadline of `first`. Must precede every wait.
  void continue_after(const call_state& first) {
    set_deadline(first.deadline_, true, first.group_);
    is_claimed_ = true;
  }
  /// Returns `nullopt` without a deadline.
  std::optional<std::chrono::milliseconds> time_left() const {
    if (deadline_ == std::chrono::steady_clock::time_point::max())
      return std::nullopt;
    return std::chrono::ceil<std::chrono::milliseconds>(deadline_ - std::chrono::steady_clock::now());
  }
  /// Makes a wait poll for some microseconds before it sleeps. Waking the thread takes longer than a lone local read, so polling
  /// gives several times as many reads for less CPU time. Must precede every wait.
  void expect_soon() { is_expected_soon_ = true; }
  /// Returns the start of a timeout's text: "group 2: ", or nothing without groups.
  std::string error_prefix() const { return group_ ? "group " + std::to_string(*group_) + ": " : ""; }
  /// Returns true only once: to the loop, which may then send the call, or to a thread that stops waiting.
  bool claim() { return !is_claimed_.exchange(true); }

  bool is_ready() const { return is_complete_; }
  wait_status wait_for(std::chrono::nanoseconds limit);
  const reply_value& get();
  void then(std::move_only_function<void()> callback);
  void drop_callback();

private:
  void complete(reply_value&& reply, std::exception_ptr why);

  std::mutex mutex_;
  std::condition_variable completed_;
  std::chrono::steady_clock::time_point deadline_ = std::chrono::steady_clock::time_point::max();
  std::atomic<bool> is_claimed_ = false;
  bool is_write_ = false;
  bool is_expected_soon_ = false;
  std::optional<uint8_t> group_;
  std::atomic<bool> is_complete_ = false; // Once it is set, the outcome is constant and needs no lock.
  reply_value reply_;
  std::exception_ptr failure_;
  std::move_only_function<void()> callback_;
};

/// Returns true if this thread runs the function of a singleton, and its tenure has ended.
bool has_tenure_ended();
/// Declares that this thread runs the function of a singleton, or with null that it no longer does.
void set_tenure_of_thread(tenure* held);
/// Returns whether this thread runs the function of a singleton.
bool is_singleton_thread();
/// The time between two checks whether a tenure has ended.
constexpr std::chrono::milliseconds tenure_poll_interval{50};

/// Throws `std::logic_error` in the loop's thread. `what` names the function.
void check_may_wait(const char* what);
/// \endcond

/// A duration without a limit, for timeouts.
constexpr std::chrono::hours no_timeout{24 * 365 * 100};

/// Returns a duration of any type, limited to the range from 0 to `no_timeout`.
template <class Rep, class Period>
constexpr std::chrono::nanoseconds bounded(std::chrono::duration<Rep, Period> length) {
  if (std::chrono::duration<double>{length} >= no_timeout)
    return no_timeout;
  return length > length.zero() ? std::chrono::ceil<std::chrono::nanoseconds>(length) : std::chrono::nanoseconds{0};
}

/// The result of a call. Copies share the call, and any thread may use them. Destroying a future neither waits nor cancels.
///
/// Roles and callbacks run in the loop's thread, which also produces the results. A wait in that thread throws
/// `std::logic_error`. While that thread is blocked, a wait ends 250 ms after the timeout of the call, and callbacks run later.
///
/// After its tenure, the function of a singleton has `tenure::cleanup_time` for further calls. For a call without a result,
/// `wait_for` then returns `tenure_ended` in that thread, and `get` throws `outcome_unknown`.
template <class Result>
class future {
public:
  future(std::shared_ptr<call_state> state, std::function<Result(const reply_value&)> decode)
    : state_{std::move(state)}, decode_{std::move(decode)} {}

  /// Waits for the result and returns it. Throws a `synod::error` if the call has failed.
  Result get() const { return decode_(state_->get()); }
  /// Returns whether the call has a result or an error.
  bool is_ready() const { return state_->is_ready(); }
  /// Waits at most `limit` for the result.
  template <class Rep, class Period>
  wait_status wait_for(std::chrono::duration<Rep, Period> limit) const {
    return state_->wait_for(bounded(limit));
  }

  /// Calls `callback(future)` once, when the future is ready. The callback runs in the loop's thread, so it must be short. If
  /// the future is ready already, it runs in this call. For a role's client, it runs as a handler of the role.
  template <class Callback>
  void then(Callback callback) const {
    constexpr bool accepts_future = std::is_invocable_v<Callback&, const future&>;
    static_assert(accepts_future,
                  "A single callback must accept a const synod::future<Result>&; or use then(on_result, on_error).");
    if constexpr (accepts_future)
      state_->then([ready = *this, held = std::move(callback)]() mutable { held(std::as_const(ready)); });
  }

  /// Like the other form, but calls `on_result(result)` or `on_error(const synod::error&)`. A `void` result has no argument.
  template <class OnResult, class OnError>
  void then(OnResult on_result, OnError on_error) const {
    constexpr bool accepts_result =
      std::conditional_t<std::is_void_v<Result>, std::is_invocable<OnResult&>, std::is_invocable<OnResult&, Result>>::value;
    constexpr bool accepts_error = std::is_invocable_v<OnError&, const error&>;
    static_assert(accepts_result, "The first callback must accept the command's result, or nothing if that is void.");
    static_assert(accepts_error || !accepts_result, "The second callback must accept a const synod::error&.");
    if constexpr (accepts_result && accepts_error)
      then([on_result = std::move(on_result), on_error = std::move(on_error)](const future& ready) mutable {
        std::optional<std::conditional_t<std::is_void_v<Result>, bool, Result>> result;
        try {
          if constexpr (std::is_void_v<Result>)
            ready.get();
          else
            result.emplace(ready.get());
        } catch (const error& why) {
          return static_cast<void>(on_error(why));
        }
        if constexpr (std::is_void_v<Result>)
          on_result();
        else
          on_result(std::move(*result));
      });
  }

  /// Returns an operand for `co_await`, which returns or throws like `get`. When the future is ready, `post(resume)` is called in
  /// a thread of Synod, and must pass the function `resume` to the coroutine's executor. A future that is ready already does not
  /// suspend. You may destroy the waiting coroutine in its executor: the call then continues, and `post` is not used afterwards.
  template <class Post>
  awaitable<future, Post> on(Post post) const {
    return {*this, std::move(post)};
  }

private:
  std::shared_ptr<call_state> state_;
  std::function<Result(const reply_value&)> decode_;
};

} // namespace synod
