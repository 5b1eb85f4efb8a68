// Random numbers from the kernel, for code outside the roles. Roles use `environment::random`.
#pragma once

#include <cstdint>

namespace synod {

/// Returns 64 random bits, for an id that must be unique. Thread-safe. Throws `std::system_error` if the kernel refuses.
///
/// `std::random_device` reads the CPU's generator directly. On a virtual machine with an AMD EPYC, one in a thousand of its
/// numbers repeated a recent one, also across processes.
uint64_t system_random();

} // namespace synod
