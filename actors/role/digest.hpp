// Cryptographic hashes, from OpenSSL. The functions throw std::runtime_error if OpenSSL fails.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace synod {

using digest = std::array<uint8_t, 32>;

digest sha256(std::string_view text);
digest hmac_sha256(std::string_view key, std::string_view text);
/// Returns bytes that are fit for secrets. Roles use `environment::random` instead, so that simulations can be repeated.
digest secure_random_bytes();

/// Returns 64 hexadecimal digits in lower case.
std::string to_hex(const digest& bytes);
/// Compares in a time that depends only on the sizes.
bool equal_in_constant_time(std::string_view a, std::string_view b);

} // namespace synod
