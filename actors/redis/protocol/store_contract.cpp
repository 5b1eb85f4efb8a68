#include "synod/actors/redis/protocol/store_contract.hpp"

#include <openssl/sha.h>
#include <spdlog/fmt/ranges.h>

namespace synod::redis {

namespace {

constexpr std::string_view versioned_name_prefix{"\0synod database\0", 16}; // followed by the database as one byte

} // namespace

std::string sha1_of(std::string_view text) {
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest;
  if (!SHA1(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data()))
    throw std::system_error{std::make_error_code(std::errc::not_supported), "OpenSSL computes no SHA-1"};
  return fmt::format("{:02x}", fmt::join(digest, ""));
}

std::string for_gateways::versioned_name(size_t database, std::string_view key) {
  if (database == 0 && !key.starts_with(versioned_name_prefix))
    return std::string{key};
  return (std::string{versioned_name_prefix} + static_cast<char>(database)).append(key);
}

std::pair<size_t, std::string_view> for_gateways::split_versioned_name(std::string_view name) {
  auto size = versioned_name_prefix.size();
  if (!name.starts_with(versioned_name_prefix) || name.size() == size)
    return {0, name};
  return {static_cast<uint8_t>(name[size]) % database_count, name.substr(size + 1)};
}

} // namespace synod::redis
