#include "synod/messages/position.hpp"

#include <spdlog/fmt/fmt.h>

#include <bit>
#include <charconv>
#include <cstring>

namespace synod {

namespace {

struct notification_header {
  uint64_t slot;
  uint64_t checksum;
  uint32_t index;
  uint32_t size;
};
static_assert(sizeof(notification_header) == packed_notification::header_bytes && std::endian::native == std::endian::little);

} // namespace

std::string to_string(const position& at) {
  return fmt::format("{}-{}-{:x}", at.slot, at.index, at.checksum);
}

std::optional<position> parse_position(std::string_view text) {
  auto take = [&text](auto& number, int base, std::string_view separator) {
    auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), number, base);
    text.remove_prefix(static_cast<size_t>(end - text.data()));
    if (failure != std::errc{} || !text.starts_with(separator))
      return false;
    text.remove_prefix(separator.size());
    return true;
  };
  position at;
  auto is_valid = take(at.slot, 10, "-") && take(at.index, 10, "-") && take(at.checksum, 16, "") && text.empty();
  return is_valid ? std::optional{at} : std::nullopt;
}

void packed_notification::append_to(std::string& packed) const {
  const notification_header header{at.slot, at.checksum, at.index, static_cast<uint32_t>(content.size())};
  packed.append(reinterpret_cast<const char*>(&header), sizeof header).append(content);
}

std::optional<packed_notification> packed_notification::take_from(std::string_view& packed) {
  notification_header header{};
  if (packed.size() < sizeof header)
    return std::nullopt;
  std::memcpy(&header, packed.data(), sizeof header);
  if (packed.size() - sizeof header < header.size)
    return std::nullopt;
  packed_notification taken{{header.slot, header.index, header.checksum}, packed.substr(sizeof header, header.size)};
  packed.remove_prefix(sizeof header + header.size);
  return taken;
}

} // namespace synod
