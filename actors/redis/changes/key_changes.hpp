// Reports changes of keys to subscribers, to the change feed and to blocking commands.
#pragma once

#include "synod/actors/redis/changes/change_feed.hpp"
#include "synod/actors/redis/protocol/notification.hpp"

namespace synod::redis {

/// The classes of changes, as the letters of notify-keyspace-events.
enum class change_class : char {
  generic = 'g',
  string = '$',
  list = 'l',
  set = 's',
  hash = 'h',
  sorted_set = 'z',
  expired = 'x',
  stream = 't',
  new_key = 'n',
};
change_class class_of(value_type type);

/// The value of notify-keyspace-events.
struct change_filter {
  uint16_t bits = 0;

  /// Returns `nullopt` if a letter is unknown.
  static std::optional<change_filter> parse(std::string_view letters);
  std::string text() const;
  bool has(char letter) const;
};

/// Turns the changes of commands into notifications and into entries of the change feed. `filter` and `feed` are replicated
/// state.
class key_changes {
public:
  change_filter filter;
  change_feed feed;

  /// Sets the destination of notifications, or null.
  void emit_to(notification_sink* sink) { sink_ = sink; }
  void begin_batch(uint64_t slot);

  /// Returns whether `changed` has any effect.
  bool is_observed() const { return filter.bits != 0 || feed.is_enabled(); }
  void changed(size_t database, change_class kind, std::string_view action, std::string_view key);
  /// Reports FLUSHDB, or FLUSHALL if `database` is `nullopt`.
  void flushed(std::optional<size_t> database);
  /// Wakes the blocking commands that wait for a key of this type.
  void wake(size_t database, std::string_view key, value_type type);
  void publish(const published_message& message);

private:
  notification_sink* sink_ = nullptr;
  std::optional<key_ready> last_ready_; // in this batch
};

} // namespace synod::redis
