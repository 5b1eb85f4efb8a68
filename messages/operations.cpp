#include "synod/messages/operations.hpp"

namespace synod {

namespace {

using kind = operation::kind;

/// Consumes bytes with bounds checks. Each `take` function returns false if the input is too short or invalid.
class cursor {
public:
  explicit cursor(std::span<const uint8_t> bytes) : at_{bytes.data()}, end_{bytes.data() + bytes.size()} {}

  std::span<const uint8_t> rest() const { return {at_, end_}; }

  bool take(uint8_t& byte) {
    if (at_ == end_)
      return false;
    byte = *at_++;
    return true;
  }
  /// Reads a varint of at most 28 bits, which suffices for any size in a message.
  bool take_number(size_t& number) {
    auto* start = at_;
    return read_varint(at_, end_, number) && at_ - start <= 4;
  }
  bool take_text(std::string_view& text) {
    size_t size = 0;
    if (!take_number(size) || size > static_cast<size_t>(end_ - at_))
      return false;
    text = {reinterpret_cast<const char*>(at_), size};
    at_ += size;
    return true;
  }
  bool take_uint64(uint64_t& number) {
    if (end_ - at_ < 8)
      return false;
    number = 0;
    for (int i = 0; i < 8; ++i)
      number |= uint64_t{*at_++} << 8 * i;
    return true;
  }

private:
  const uint8_t* at_;
  const uint8_t* end_;
};

/// Discards the parts of an operation, for validation.
struct null_listener {
  void on_text(std::string_view) {}
  void on_list() {}
  void on_watched(std::string_view, uint64_t) {}
};

/// Reads an element count, and subtracts it from the operation's remaining budget of `max_texts`.
bool take_count(cursor& from, size_t& budget, size_t& count) {
  if (!from.take_number(count) || count > budget)
    return false;
  budget -= count;
  return true;
}

template <class Listener>
bool take_list(cursor& from, size_t& budget, Listener& listener) {
  size_t count = 0;
  if (!take_count(from, budget, count))
    return false;
  std::string_view text;
  for (; count > 0; --count) {
    if (!from.take_text(text))
      return false;
    listener.on_text(text);
  }
  listener.on_list();
  return true;
}

template <class Listener>
bool take_transaction(cursor& from, size_t& budget, Listener& listener) {
  size_t count = 0;
  if (!take_count(from, budget, count))
    return false;
  std::string_view key;
  uint64_t version = 0;
  for (; count > 0; --count) {
    if (!from.take_text(key) || !from.take_uint64(version))
      return false;
    listener.on_watched(key, version);
  }
  if (!take_count(from, budget, count))
    return false;
  for (; count > 0; --count)
    if (!take_list(from, budget, listener))
      return false;
  return true;
}

template <class Listener>
bool take_operation(cursor& from, kind& what, Listener& listener) {
  uint8_t byte = 0;
  if (!from.take(byte))
    return false;
  what = static_cast<kind>(byte);
  auto budget = operation::max_texts;
  switch (what) {
    case kind::command:
    case kind::versions:
      return take_list(from, budget, listener);
    case kind::transaction:
      return take_transaction(from, budget, listener);
    case kind::close:
    case kind::keep_alive:
      return true;
  }
  return false; // An unknown kind, from a later version.
}

} // namespace

bool is_sound(schema::Operations::Reader operations) {
  if (operations.getCount() > max_operations)
    return false;
  cursor from{operations.getPacked()};
  null_listener listener;
  auto what = kind::close;
  for (auto left = operations.getCount(); left > 0; --left)
    if (!take_operation(from, what, listener))
      return false;
  return from.rest().empty();
}

void operation_reader::begin(schema::Operations::Reader all) {
  rest_ = all.getPacked();
  left_ = all.getCount();
}

bool operation_reader::next(operation& into) {
  struct storing_listener {
    operation& into;
    void on_text(std::string_view text) { into.texts_.push_back(text); }
    void on_list() { into.ends_.push_back(into.texts_.size()); }
    void on_watched(std::string_view key, uint64_t version) { into.watched_.push_back({key, version}); }
  };
  into.texts_.clear();
  into.ends_.clear();
  into.watched_.clear();
  cursor from{rest_};
  storing_listener listener{into};
  if (left_ == 0 || !take_operation(from, into.what_, listener)) {
    left_ = 0;
    return false;
  }
  --left_;
  rest_ = from.rest();
  return true;
}

void operation_writer::write(schema::Operations::Builder to, extent part, extent skipped) const {
  to.setCount(part.count);
  auto bytes = std::string_view{bytes_}.substr(skipped.bytes, part.bytes);
  to.setPacked({reinterpret_cast<const capnp::byte*>(bytes.data()), bytes.size()});
}

void operation_writer::drop_front(extent part) {
  count_ -= part.count;
  bytes_.erase(0, part.bytes);
}

} // namespace synod
