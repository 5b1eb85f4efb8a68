// Reports changes of keys to subscribers, to the change feed and to blocking commands.
#pragma once

#include "synod/apps/store/changes/change_feed.hpp"
#include "synod/apps/store/protocol/notification.hpp"

#include <deque>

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
/// state. The notifications of a script or transaction wait for its end, and `store_transaction` limits their size.
class key_changes final : private notification_sink {
public:
  change_filter filter;
  change_feed feed;

  /// `sink` receives the notifications of this batch, and may be null. `names_keys` enables `ready_key_name`.
  void begin_batch(uint64_t slot, notification_sink* sink, bool names_keys);

  /// Returns whether `changed` has any effect.
  bool is_observed() const { return filter.bits != 0 || feed.is_enabled(); }
  void changed(size_t database, change_class kind, std::string_view action, std::string_view key);
  /// Reports FLUSHDB, or FLUSHALL if `database` is `nullopt`.
  void flushed(std::optional<size_t> database);
  /// Wakes the blocking commands that wait for a key of this type.
  void wake(size_t database, std::string_view key, value_type type);
  void publish(const published_message& message);

  /// Holds the following notifications back, until `commit` or `roll_back`.
  void begin_transaction();
  size_t held_bytes() const { return held_bytes_; }
  /// Emits the held notifications, and calls `on_emitted` with the size of each.
  void commit(const std::function<void(size_t bytes)>& on_emitted);
  /// Drops the held notifications, and restores `filter` and `feed`.
  void roll_back();

private:
  struct saved_state {
    change_filter filter;
    size_t feed_limit_bytes;
    tree feed_items;
  };

  position emit(std::string_view content) override;

  std::optional<saved_state> saved_; // during a transaction
  std::deque<std::string> held_;
  size_t held_bytes_ = 0;
  notification_sink* sink_ = nullptr;
  bool names_keys_ = false;
  std::optional<key_ready> last_ready_;  // in this batch
  std::optional<std::string> last_name_; // of that key, if it was named
};

} // namespace synod::redis
