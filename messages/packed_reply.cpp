#include "synod/messages/packed_reply.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <limits>
#include <optional>
#include <utility>

namespace synod::packed_reply {

namespace {

int rank_of(kind what) {
  return what == kind::nil ? 0 : what <= kind::big_number ? 1 : what <= kind::real ? 2 : 3;
}

/// Orders two values like their replies: by type, and then by number, text or elements. Leaves both cursors after equal values.
std::strong_ordering compare_next(cursor& left, cursor& right) {
  auto first = left.next(), second = right.next();
  if (auto order = rank_of(first.what) <=> rank_of(second.what); order != 0)
    return order;
  if (first.what == kind::real && second.what == kind::real)
    return real_text(first.real()) <=> real_text(second.real());
  for (auto common = std::min(first.size, second.size); common > 0; --common)
    if (auto order = compare_next(left, right); order != 0)
      return order;
  return std::tie(first.integer, first.text, first.size) <=> std::tie(second.integer, second.text, second.size);
}

bool is_before(std::string_view first, std::string_view second) {
  cursor left{first}, right{second};
  while (!left.at_end())
    if (auto order = compare_next(left, right); order != 0)
      return order < 0;
  return false;
}

} // namespace

std::string real_text(double value) {
  std::array<char, 32> text{};
  return std::isnan(value) ? "nan" : std::string{text.data(), std::to_chars(text.begin(), text.end(), value).ptr};
}

uint16_t writer::define(std::span<const std::string> names) {
  definitions_.push_back(names);
  return static_cast<uint16_t>(definitions_.size() - 1);
}

// The sign and payload of a NaN differ between CPUs. The low bytes of most numbers are zero.
void writer::real(double value) {
  head(kind::real, std::byteswap(std::bit_cast<uint64_t>(std::isnan(value) ? std::numeric_limits<double>::quiet_NaN() : value)));
}

void writer::sort(std::span<const size_t> starts) {
  if (starts.size() < 2)
    return;
  const auto unsorted = values_.substr(starts.front());
  std::vector<std::string_view> entries;
  entries.reserve(starts.size());
  for (size_t i = 0; i < starts.size(); ++i) {
    auto end = i + 1 < starts.size() ? starts[i + 1] : values_.size();
    entries.push_back(std::string_view{unsorted}.substr(starts[i] - starts.front(), end - starts[i]));
  }
  std::ranges::sort(entries, is_before);
  is_reordered_ = true;
  values_.resize(starts.front());
  for (auto entry : entries)
    values_ += entry;
}

/// Numbers the definitions by their first use, so that the order before a sort leaves no trace.
void writer::renumber() {
  std::vector<std::optional<uint16_t>> new_indexes(definitions_.size());
  const auto earlier = std::exchange(definitions_, {});
  for (cursor all{values_}; !all.at_end();) {
    auto found = all.next();
    if (found.what != kind::record)
      continue;
    auto& index = new_indexes[found.definition];
    if (!index)
      index = define(earlier[found.definition]);
    auto end = values_.size() - all.left();
    values_[end - 2] = static_cast<char>(*index);
    values_[end - 1] = static_cast<char>(*index >> 8);
  }
}

std::string writer::finish() && {
  if (is_reordered_ && definitions_.size() > 1)
    renumber();
  std::string start;
  write_varint(std::back_inserter(start), definitions_.size());
  for (auto names : definitions_) {
    write_varint(std::back_inserter(start), names.size());
    for (auto& name : names) {
      write_varint(std::back_inserter(start), name.size());
      start += name;
    }
  }
  return std::move(values_.insert(0, start));
}

reader::reader(std::string_view reply) : cursor{reply} {
  for (auto count = size(); count > 0 && !at_end(); --count) {
    auto& names = definitions_.emplace_back();
    for (auto fields = size(); fields > 0 && !at_end(); --fields)
      names.push_back(take(size()));
  }
}

} // namespace synod::packed_reply
