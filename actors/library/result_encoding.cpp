#include "synod/actors/library/result_encoding.hpp"

#include "synod/actors/role/machine/reply.hpp"

#include <algorithm>

namespace synod::encoding::internal {

namespace {

std::strong_ordering compare_replies(const reply_value& first, const reply_value& second) {
  if (auto order = std::tie(first.type, first.integer, first.text) <=> std::tie(second.type, second.integer, second.text);
      order != 0)
    return order;
  return std::lexicographical_compare_three_way(first.elements.begin(), first.elements.end(), second.elements.begin(),
                                                second.elements.end(), compare_replies);
}

} // namespace

void result_writer::text(reply_value& to, std::string bytes) {
  bytes_ += reply::text_bytes + bytes.size();
  to.type = reply_value::kind::bulk;
  to.text = std::move(bytes);
}

bool result_writer::array(reply_value& to, size_t size, reply_value::meaning shape) {
  bytes_ += reply::text_bytes + size * reply::element_bytes;
  to.type = reply_value::kind::array;
  to.shape = shape;
  to.elements.resize(is_too_large() ? 0 : size);
  return !is_too_large();
}

bool result_writer::is_too_large() const {
  constexpr size_t position_bytes = 1024; // A query may also return its position.
  return bytes_ + position_bytes > reply_limit_bytes;
}

void result_writer::sort(reply_value& all, size_t stride) {
  auto unsorted = std::exchange(all.elements, {});
  std::vector<reply_value*> entries;
  for (size_t i = 0; i < unsorted.size(); i += stride)
    entries.push_back(&unsorted[i]);
  std::ranges::sort(entries, [stride](auto* first, auto* second) {
    return std::lexicographical_compare_three_way(first, first + stride, second, second + stride, compare_replies) < 0;
  });
  for (auto* entry : entries)
    std::move(entry, entry + stride, std::back_inserter(all.elements));
}

void expect_kind(const reply_value& found, reply_value::kind expected, size_t size) {
  if (found.type != expected || (size != SIZE_MAX && found.elements.size() != size))
    throw decode_error{"the reply has another type"};
}

void expect_range(bool is_within) {
  if (!is_within)
    throw decode_error{"a number is too large for its type"};
}

const reply_value* field_in(const reply_value& found, const type_facts& owner, size_t index, const std::string& name) {
  if (2 * index + 1 >= found.elements.size())
    return nullptr;
  if (found.elements[2 * index].text != name)
    owner.throw_other_field(index);
  return &found.elements[2 * index + 1];
}

} // namespace synod::encoding::internal
