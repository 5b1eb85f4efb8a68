// The clock of leases and tenures.
#pragma once

#include <cerrno>
#include <chrono>
#include <ctime>
#include <system_error>

namespace synod {

/// Returns the time of CLOCK_BOOTTIME, which also advances while the host is suspended. Throws `std::system_error`.
inline std::chrono::nanoseconds real_boot_clock() {
  timespec now{};
  if (::clock_gettime(CLOCK_BOOTTIME, &now) != 0) // With a frozen clock, a lease would never expire.
    throw std::system_error{errno, std::generic_category(), "the clock that leases need (CLOCK_BOOTTIME) cannot be read"};
  return std::chrono::seconds{now.tv_sec} + std::chrono::nanoseconds{now.tv_nsec};
}

} // namespace synod
