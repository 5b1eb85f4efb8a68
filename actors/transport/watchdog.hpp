// The thread for all checks that must run while a loop is blocked.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <thread>

namespace synod {

/// Calls each of its checks after every `interval`. Checks should count their calls instead of reading a clock, so that they
/// blame nothing for a paused process.
class watchdog {
public:
  static constexpr std::chrono::milliseconds interval{200};

  /// A function that is called while this object lives. It delays the other checks, and must neither add nor remove one.
  class check {
  public:
    check(std::shared_ptr<watchdog> owner, std::function<void()> sample);
    /// Waits for a call that is in progress.
    ~check();
    check(const check&) = delete;
    check& operator=(const check&) = delete;

  private:
    std::shared_ptr<watchdog> owner_;
    std::list<std::function<void()>>::iterator position_;
  };

  /// Throws `std::system_error` if no thread is available.
  watchdog() : thread_{[this] { run(); }} {}
  ~watchdog();

private:
  void run();

  std::mutex mutex_;
  std::list<std::function<void()>> samples_;
  std::condition_variable stopped_;
  bool is_stopped_ = false;
  std::thread thread_;
};

} // namespace synod
