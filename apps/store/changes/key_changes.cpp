#include "synod/apps/store/changes/key_changes.hpp"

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

void key_changes::begin_batch(uint64_t slot, notification_sink* sink, bool names_keys) {
  sink_ = sink;
  names_keys_ = names_keys;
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
  redis::emit(*this, keys_flushed{});
}

/// Gateways get notifications only after the whole batch, so a repetition within the batch would be useless.
void key_changes::wake(size_t database, std::string_view key, value_type type) {
  key_ready ready{waited_key(database, key), type};
  auto name = names_keys_ ? std::optional{ready_key_name::of(key)} : std::nullopt;
  if (std::exchange(last_ready_, ready) == ready && last_name_ == name)
    return;
  last_name_ = std::move(name);
  if (last_name_)
    redis::emit(*this, ready_key_name{*last_name_});
  redis::emit(*this, ready);
}

void key_changes::publish(const published_message& message) {
  redis::emit(*this, message);
}

position key_changes::emit(std::string_view content) {
  constexpr size_t overhead_bytes = 48;
  if (!saved_)
    return sink_ ? sink_->emit(content) : position{};
  held_bytes_ += overhead_bytes + held_.emplace_back(content).size();
  return {};
}

// -- transactions -------------------------------------------------------------

void key_changes::begin_transaction() {
  saved_.emplace(saved_state{filter, feed.limit_bytes(), feed.items()});
  held_bytes_ = 0;
}

void key_changes::commit(const std::function<void(size_t)>& on_emitted) {
  feed.removed().add(std::move(saved_->feed_items));
  for (saved_.reset(); !held_.empty(); held_.pop_front()) {
    emit(held_.front());
    on_emitted(held_.front().size());
  }
}

void key_changes::roll_back() {
  filter = saved_->filter;
  feed.restore(saved_->feed_limit_bytes, std::move(saved_->feed_items));
  saved_.reset();
  held_.clear();
  last_ready_.reset(); // Its notification may be among the dropped ones.
}

} // namespace synod::redis
