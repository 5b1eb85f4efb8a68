#include "synod/actors/transport/watchdog.hpp"

#include <doctest/doctest.h>

#include <atomic>
#include <optional>
#include <semaphore>

namespace synod::watchdog_test {

TEST_CASE("one thread calls all checks, each only while it lives, and also after the creator has released the watchdog") {
  std::atomic<int> first_calls = 0;
  std::atomic<std::thread::id> first_thread, second_thread;
  std::counting_semaphore<> second_calls{0};
  auto subject = std::make_shared<watchdog>();
  std::optional<watchdog::check> first;
  first.emplace(subject, [&] {
    first_thread = std::this_thread::get_id();
    ++first_calls;
  });
  const watchdog::check second{std::move(subject), [&] {
                                 second_thread = std::this_thread::get_id();
                                 second_calls.release();
                               }};
  second_calls.acquire();
  first.reset();
  CHECK(first_thread.load() == second_thread.load());
  auto before = first_calls.load();
  while (second_calls.try_acquire()) {
  }
  second_calls.acquire();
  CHECK(first_calls == before);
}

} // namespace synod::watchdog_test
