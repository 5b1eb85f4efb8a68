#include "synod/actors/redis/changes/key_changes.hpp"

namespace synod::redis {

namespace {

constexpr std::string_view filter_letters = "g$lshzxetdnKEm"; // The index is the bit, and is part of snapshots.
constexpr uint16_t letter_a_bits = (1u << 10) - 1;            // 'A' means the first ten letters.

} // namespace

change_class class_of(value_type type) {
  using enum change_class;
  constexpr change_class classes[] = {string, list, set, sorted_set, hash, stream};
  return classes[static_cast<size_t>(type)];
}

std::optional<change_filter> change_filter::parse(std::string_view letters) {
  change_filter parsed;
  for (auto letter : letters) {
    auto index = filter_letters.find(letter);
    if (letter != 'A' && index == filter_letters.npos)
      return std::nullopt;
    parsed.bits |= letter == 'A' ? letter_a_bits : static_cast<uint16_t>(1u << index);
  }
  return parsed;
}

std::string change_filter::text() const {
  auto has_all = (bits & letter_a_bits) == letter_a_bits;
  std::string letters = has_all ? "A" : "";
  for (auto letter : filter_letters.substr(has_all ? filter_letters.find('n') : 0))
    if (has(letter))
      letters += letter;
  return letters;
}

bool change_filter::has(char letter) const {
  return (bits >> filter_letters.find(letter) & 1) != 0;
}

void key_changes::begin_batch(uint64_t slot) {
  feed.begin_batch(slot);
  last_ready_.reset();
}

void key_changes::changed(size_t database, change_class kind, std::string_view action, std::string_view key) {
  auto number = std::to_string(database);
  if (feed.is_enabled() && kind != change_class::new_key) {
    feed.add(number, key, action);
    wake(0, change_feed_key, value_type::stream);
  }
  if (!filter.has(static_cast<char>(kind)))
    return;
  if (filter.has('K'))
    publish({channel_kind::plain, ("__keyspace@" + number + "__:").append(key), action});
  if (filter.has('E'))
    publish({channel_kind::plain, ("__keyevent@" + number + "__:").append(action), key});
}

void key_changes::flushed(std::optional<size_t> database) {
  feed.add(database ? std::to_string(*database) : "*", "", database ? "flushdb" : "flushall");
  if (feed.is_enabled())
    wake(0, change_feed_key, value_type::stream);
  if (sink_)
    emit(*sink_, keys_flushed{});
}

/// Gateways get notifications only after the whole batch, so a repetition within the batch would be useless.
void key_changes::wake(size_t database, std::string_view key, value_type type) {
  key_ready ready{waited_key(database, key), type};
  if (sink_ && std::exchange(last_ready_, ready) != ready)
    emit(*sink_, ready);
}

void key_changes::publish(const published_message& message) {
  if (sink_)
    emit(*sink_, message);
}

} // namespace synod::redis
