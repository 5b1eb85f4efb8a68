// The notifications that the key-value state machine sends to gateways.
#pragma once

#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/apps/store/protocol/store_contract.hpp"

#include <string>
#include <variant>

namespace synod::redis {

/// The numbers are part of commands and snapshots.
enum class channel_kind : uint8_t { plain, pattern, shard };

/// Returns a key that orders channels by their kind, and then by their name.
inline std::string channel_key(channel_kind kind, std::string_view name) {
  return std::string{static_cast<char>(kind)}.append(name);
}

/// For PUBLISH and for subscriptions. The channel of a keyspace notification may be longer.
constexpr size_t max_channel_bytes = 64u << 10;

/// A message for subscribers. Its kind is `plain` or `shard`.
struct published_message {
  channel_kind kind;
  std::string_view channel;
  std::string_view content;
};

/// A blocking command that waits for this key may now have a result.
struct key_ready {
  uint64_t key; ///< from `waited_key`
  value_type type;

  auto operator<=>(const key_ready&) const = default;
};

/// Precedes a `key_ready`, because clients can choose keys with equal hashes.
struct ready_key_name {
  /// Returns the key if it is short, or else its SHA-256, so that a notification stays small.
  static std::string of(std::string_view key);

  std::string_view key; ///< a result of `of`
};

/// A database was cleared, with all its consumer groups.
struct keys_flushed {};

/// Returns a hash that identifies a key in notifications. A collision only costs a needless attempt.
inline uint64_t waited_key(size_t database, std::string_view key) {
  return hash_for_digest(key, database);
}

/// A message above `max_notification_bytes` takes several notifications.
void emit(notification_sink& to, const published_message& message);
void emit(notification_sink& to, key_ready ready);
void emit(notification_sink& to, ready_key_name name);
void emit(notification_sink& to, keys_flushed);

/// Returns `monostate` if the notification is not for waiters.
std::variant<std::monostate, key_ready, ready_key_name, keys_flushed> decode_wake_up(std::string_view content);

/// Finds the messages in a sequence of notifications that starts between two batches. Bound: holds one message.
class message_decoder {
public:
  /// Returns the message that ends with this notification, or `nullopt`. The views are valid until the next call, and while
  /// `content` is.
  std::optional<published_message> decode(std::string_view content);

private:
  std::string parts_;
  std::string whole_;
};

} // namespace synod::redis
