#include "synod/apps/store/protocol/notification.hpp"

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/digest.hpp"
#include "synod/apps/store/protocol/packing.hpp"

namespace synod::redis {

namespace {

// The first byte of a notification.
constexpr char message_tag = 'm'; // kind, channel as a text, content
constexpr char part_tag = '+';    // bytes that belong before those of the next 'm'
constexpr char ready_tag = 'r';   // key, type
constexpr char name_tag = 'k';    // key
constexpr char flushed_tag = 'f';

} // namespace

void emit(notification_sink& to, const published_message& message) {
  constexpr auto& max_bytes = shrinkable<"store: bytes of a part of a message", max_notification_bytes, 8, affects::results>();
  packer whole{{message_tag}};
  whole.number(static_cast<uint8_t>(message.kind)).text(message.channel).raw(message.content);
  size_t start = 0; // of the next notification. Its tag overwrites the last byte that was sent.
  for (; whole.bytes.size() - start > max_bytes; start += max_bytes - 1) {
    whole.bytes[start] = part_tag;
    to.emit(std::string_view{whole.bytes}.substr(start, max_bytes));
  }
  whole.bytes[start] = message_tag;
  to.emit(std::string_view{whole.bytes}.substr(start));
}

void emit(notification_sink& to, key_ready ready) {
  to.emit(packer{{ready_tag}}.number(ready.key).number(static_cast<uint8_t>(ready.type)).bytes);
}

std::string ready_key_name::of(std::string_view key) {
  constexpr size_t max_plain_bytes = 256;
  return key.size() <= max_plain_bytes ? std::string{key} : to_hex(sha256(key));
}

void emit(notification_sink& to, ready_key_name name) {
  to.emit(packer{{name_tag}}.raw(name.key).bytes);
}

void emit(notification_sink& to, keys_flushed) {
  to.emit({&flushed_tag, 1});
}

std::variant<std::monostate, key_ready, ready_key_name, keys_flushed> decode_wake_up(std::string_view content) {
  constexpr size_t ready_bytes = 1 + sizeof(uint64_t) + sizeof(value_type);
  if (content == std::string_view{&flushed_tag, 1})
    return keys_flushed{};
  if (content.starts_with(name_tag))
    return ready_key_name{content.substr(1)};
  if (content.size() != ready_bytes || content[0] != ready_tag)
    return {};
  unpacker from{content.substr(1)};
  return key_ready{from.number<uint64_t>(), value_type{from.number<uint8_t>()}};
}

std::optional<published_message> message_decoder::decode(std::string_view content) try {
  std::string{}.swap(whole_);
  unpacker from{content};
  auto tag = from.number<char>();
  if (tag == part_tag)
    parts_ += from.rest;
  if (tag != message_tag)
    return std::nullopt;
  if (!parts_.empty()) {
    mark_rare<"gateway: joins the parts of a message">();
    whole_.swap(parts_.append(from.rest));
    from.rest = whole_;
  }
  return published_message{channel_kind{from.number<uint8_t>()}, from.text(), from.rest};
} catch (const std::out_of_range&) {
  return std::nullopt; // A state machine that extends this one may have notifications of its own.
}

} // namespace synod::redis
