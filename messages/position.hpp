// The position of a notification, and the packed encoding of notifications.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace synod {

/// A point in the sequence of all notifications. A position is the same on every replica, and after restarts. The default value
/// lies before the first notification. Comparisons ignore the checksum.
struct position {
  uint64_t slot = 0;
  uint32_t index = 0; ///< counts the notifications of the slot, from 1; 0 is the point before the slot
  /// A hash of all notifications up to here. Replicas use it to refuse a position of another history, such as the time between a
  /// backup and its restore. With 0, they skip that check.
  uint64_t checksum = 0;

  friend bool operator==(const position& a, const position& b) { return a.slot == b.slot && a.index == b.index; }
  friend std::strong_ordering operator<=>(const position& a, const position& b) {
    return a.slot != b.slot ? a.slot <=> b.slot : a.index <=> b.index;
  }

  /// Both functions take a `schema::Position`.
  static position of(auto reader) { return {reader.getSlot(), reader.getIndex(), reader.getChecksum()}; }
  void write(auto builder) const {
    builder.setSlot(slot);
    builder.setIndex(index);
    builder.setChecksum(checksum);
  }
};

/// Returns "SLOT-INDEX-CHECKSUM", with a hexadecimal checksum.
std::string to_string(const position& at);
/// Returns the position in a text from `to_string`, or `nullopt` if the text has another form.
std::optional<position> parse_position(std::string_view text);

/// The maximum size of a notification.
constexpr size_t max_notification_bytes = 1u << 20;

/// A notification within packed bytes. Its encoding is slot, checksum, index and size in little endian, followed by the content.
struct packed_notification {
  static constexpr size_t header_bytes = 24;

  position at;
  std::string_view content;

  void append_to(std::string& packed) const;
  /// Removes the first notification from `packed`. Returns `nullopt`, and changes nothing, if there is no complete one.
  static std::optional<packed_notification> take_from(std::string_view& packed);
};

} // namespace synod
