#include "synod/apps/store/protocol/store_contract.hpp"

#include "synod/actors/role/user_table.hpp"
#include "synod/apps/store/protocol/redis_text.hpp"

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

bool has_unescaped_comma(std::string_view patterns) {
  for (size_t i = 0; i < patterns.size(); i += patterns[i] == '\\' ? 2 : 1)
    if (patterns[i] == ',')
      return true;
  return false;
}

caller_view::caller_view(std::string_view text) : rights_{text.substr(0, text.find(','))} {
  auto name_at = text.find(",@");
  denied_ = text.substr(0, name_at).substr(rights_.size());
  if (name_at != text.npos)
    user_ = text.substr(name_at + 2);
}

std::string caller_view::text_of(const login& user) {
  auto text = std::string{user.rights.read ? "r" : ""}.append(user.rights.write ? "w" : "");
  for (auto& command : user.rights.denied)
    text.append(",-").append(command);
  return text.append(",@").append(user.user);
}

bool caller_view::denies(std::string_view command) const {
  for (auto rest = denied_; rest.size() > 2;) {
    auto name = rest.substr(2, rest.find(',', 2) - 2);
    if (equals_ignoring_case(command, name) || equals_ignoring_case(command.substr(0, command.find('|')), name))
      return true;
    rest.remove_prefix(2 + name.size());
  }
  return false;
}

unwrapped_command for_gateways::unwrap(arguments command) {
  auto starts_with = [&](size_t words, auto... prefixes) { return command.size() > words && ((command[0] == prefixes) || ...); };
  unwrapped_command inner;
  if (auto is_restricted = starts_with(3, restrict); is_restricted || starts_with(2, select, attempt, retry)) {
    if (command[1] != "0")
      inner.database = command[1];
    if (is_restricted)
      inner.user = caller_view{command[2]}.user();
    command = command.subspan(is_restricted ? 3 : 2);
  }
  inner.words = starts_with(2, pop, recover) ? command.subspan(2) : command;
  return inner;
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
