#include "synod/apps/library/encoding.hpp"

#include "synod/actors/role/machine/command_table.hpp"
#include "synod/apps/library/command_encoding.hpp"
#include "synod/messages/packed_reply.hpp"
#include "synod/messages/varint.hpp"

#include <cxxabi.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <deque>
#include <memory>

namespace synod::encoding {

void writer::number(uint64_t value) {
  if (sink && bytes.size() >= snapshot_sink::chunk_bytes)
    flush();
  write_varint(std::back_inserter(bytes), value);
}

namespace {

void append_in_chunks(writer& to, std::string_view added) {
  constexpr auto limit = snapshot_sink::chunk_bytes;
  if (to.sink && to.bytes.size() + added.size() > limit)
    for (to.flush(); added.size() > limit; added.remove_prefix(limit))
      to.sink->write(added.substr(0, limit));
  to.bytes += added;
}

} // namespace

void writer::text(std::string_view value) {
  number(value.size());
  append_in_chunks(*this, value);
}

void writer::flush() {
  if (!bytes.empty())
    sink->write(bytes);
  bytes.clear();
}

void writer::insert_size(size_t start) {
  std::string size;
  write_varint(std::back_inserter(size), bytes.size() - start);
  bytes.insert(start, size);
}

void writer::sorted(size_t count, const std::function<const void*(writer&)>& next_key, void (*write_rest)(writer&, const void*)) {
  constexpr size_t work_per_key = 16, work_per_comparison = 2;
  number(count);
  using sort_key = std::pair<std::string, const void*>;
  std::deque<sort_key> keys; // A deque is also freed in steps.
  while (keys.size() < count) {
    writer key{{}, is_tagged};
    auto* element = next_key(key);
    if (sink)
      sink->count_work(work_per_key + key.bytes.size());
    keys.emplace_back(std::move(key.bytes), element);
  }
  std::sort(keys.begin(), keys.end(), [this](const sort_key& first, const sort_key& second) {
    if (sink)
      sink->count_work(work_per_comparison);
    return first.first < second.first;
  });
  for (; !keys.empty(); keys.pop_front()) {
    append_in_chunks(*this, keys.front().first);
    write_rest(*this, keys.front().second);
  }
}

/// Extends `rest_` to this size, if the source has enough bytes.
void reader::refill(size_t wanted_bytes) {
  if (rest_.size() >= wanted_bytes || source->has_ended)
    return;
  std::vector<char> joined{rest_.begin(), rest_.end()};
  while (joined.size() < wanted_bytes && !source->has_ended) {
    auto chunk = source->read();
    source->has_ended = chunk.empty();
    joined.insert(joined.end(), chunk.begin(), chunk.end());
  }
  if (source->running_codecs == 0)
    source->buffers.clear();
  auto& kept = source->buffers.emplace_back(std::move(joined));
  rest_ = {kept.data(), kept.size()};
}

std::string_view reader::some_bytes(size_t max) {
  if (source)
    refill(1);
  if (rest_.empty())
    throw decode_error{"the bytes end too early"};
  auto taken = rest_.substr(0, max);
  rest_.remove_prefix(taken.size());
  return taken;
}

uint64_t reader::number(uint64_t max) {
  if (source)
    refill(max_varint_bytes);
  uint64_t value = 0;
  const char *from = rest_.data(), *end = from + rest_.size();
  if (!read_varint(from, end, value))
    throw decode_error{rest_.size() < max_varint_bytes ? "the bytes end too early" : "a number has more than 64 bits"};
  rest_ = {from, end};
  if (value > max)
    throw decode_error{"a number or a size is too large for its type"};
  return value;
}

std::string_view reader::text() {
  auto size = number();
  if (source)
    refill(size);
  if (size > rest_.size())
    throw decode_error{"the bytes end too early"};
  auto taken = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return taken;
}

size_t reader::enter(size_t element_bytes) {
  auto count = size();
  if (count > bytes_left_ / element_bytes || depth_left_ == 0)
    throw decode_error{"the elements need more than 64 MiB of memory, or more than 64 containers are nested"};
  bytes_left_ -= count * element_bytes;
  --depth_left_;
  return count;
}

size_t reader::field_count(const type_facts& owner) {
  auto count = number();
  // The reply to a command is replicated state, so it must not contain a name that a release may change.
  if (count > known.count(*owner.type, owner.part_count))
    throw decode_error{(is_command() ? "a struct" : type_name(*owner.type))
                       + " has further fields; a new field must keep its initial value until the version is raised"};
  return count;
}

void reader::expect_tag(uint16_t tag, const type_facts& owner, size_t index) {
  if (number() != tag)
    owner.throw_other_field(index);
}

void reader::expect_end() {
  if (source)
    refill(1);
  if (!rest_.empty())
    throw decode_error{"further bytes follow the value"};
}

// -- command_encoding.hpp ---------------------------------------------------------

namespace {

template <class Number>
Number parsed(std::string_view text, Number min, Number max, const char* expected) {
  Number value{};
  auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (failure != std::errc{} || end != text.data() + text.size() || value < min || value > max)
    throw decode_error{std::string{"expected "} + expected + ", found '" + excerpt(text) + "'"};
  return value;
}

} // namespace

int64_t parse_signed(std::string_view text, int64_t min, int64_t max) {
  return parsed(text, min, max, "an integer within the range of its type");
}

uint64_t parse_unsigned(std::string_view text, uint64_t max) {
  return parsed<uint64_t>(text, 0, max, "an integer from 0 to the maximum of its type");
}

double parse_double(std::string_view text) {
  constexpr auto infinity = std::numeric_limits<double>::infinity();
  return parsed(text, -infinity, infinity, "a number");
}

std::string double_text(double value) {
  return packed_reply::real_text(value);
}

std::string type_name(const std::type_info& type) {
  std::unique_ptr<char, decltype(&std::free)> demangled{abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr), &std::free};
  return demangled ? demangled.get() : type.name();
}

} // namespace synod::encoding
