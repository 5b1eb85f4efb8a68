#include "synod/apps/library/result_encoding.hpp"

#include "synod/actors/role/machine/reply.hpp"

#include <algorithm>

namespace synod::encoding {

namespace {

using meaning = reply_value::meaning;

meaning meaning_of(packed_reply::kind what) {
  switch (what) {
    case packed_reply::kind::big_number:
      return meaning::big_number;
    case packed_reply::kind::real:
      return meaning::decimal;
    case packed_reply::kind::map:
    case packed_reply::kind::record:
      return meaning::map;
    case packed_reply::kind::pairs:
      return meaning::pairs;
    default:
      return meaning::plain;
  }
}

/// Requires a token without values.
reply_value scalar_of(const packed_reply::token& found, meaning shape) {
  if (found.what == packed_reply::kind::nil)
    return {};
  if (found.what == packed_reply::kind::text || found.what == packed_reply::kind::real)
    return {reply_value::kind::bulk,
            0,
            found.what == packed_reply::kind::text ? std::string{found.text} : packed_reply::real_text(found.real()),
            {},
            shape};
  return {reply_value::kind::integer, found.integer, {}, {}, shape};
}

reply_value unpack_next(packed_reply::reader& from, bool has_shapes, size_t depth) {
  auto found = from.next();
  auto shape = has_shapes ? meaning_of(found.what) : meaning::plain;
  if (!found.has_values())
    return scalar_of(found, shape);
  reply_value all{.type = reply_value::kind::array, .shape = shape};
  if (depth >= packed_reply::max_depth)
    return all;
  auto is_record = found.what == packed_reply::kind::record;
  all.elements.reserve(is_record ? 2 * found.size : found.size);
  for (size_t i = 0; i < found.size && !from.at_end(); ++i) {
    if (is_record)
      all.elements.push_back({reply_value::kind::bulk, 0, std::string{from.name(found, i)}});
    all.elements.push_back(unpack_next(from, has_shapes, depth + 1));
  }
  return all;
}

packed_reply::token token_of(const reply_value& reply) {
  internal::expect_type(reply.type != reply_value::kind::status && reply.type != reply_value::kind::error);
  auto what = reply.type == reply_value::kind::array     ? packed_reply::kind::array
              : reply.type == reply_value::kind::bulk    ? packed_reply::kind::text
              : reply.type == reply_value::kind::integer ? packed_reply::kind::integer
                                                         : packed_reply::kind::nil;
  return {.what = what, .integer = reply.integer, .size = reply.elements.size(), .text = reply.text};
}

void pack(const reply_value& reply, packed_reply::writer& to) {
  if (auto found = token_of(reply); found.what == packed_reply::kind::array)
    to.array(found.size);
  else if (found.what == packed_reply::kind::text)
    to.text(found.text);
  else if (found.what == packed_reply::kind::integer)
    to.integer(found.integer);
  else
    to.nil();
  for (auto& element : reply.elements)
    pack(element, to);
}

bool fits_into_reply(size_t bytes) {
  constexpr size_t position_bytes = 1024; // A query may also return its position.
  return bytes + position_bytes <= reply_limit_bytes;
}

size_t bytes_of_reals(std::string_view values) {
  size_t bytes = 0;
  for (packed_reply::cursor all{values}; !all.at_end();)
    if (auto found = all.next(); found.what == packed_reply::kind::real)
      bytes += packed_reply::real_text(found.real()).size();
  return bytes;
}

constexpr size_t max_refusal_text_bytes = 512;

/// Sessions keep replies, so this form must never change.
void append_text(std::string& to, const reply_value& value) {
  if (value.type == reply_value::kind::integer) {
    to +=
      value.shape == meaning::big_number ? std::to_string(static_cast<uint64_t>(value.integer)) : std::to_string(value.integer);
  } else if (value.type != reply_value::kind::array) {
    to += value.type == reply_value::kind::nil ? "nil" : value.text.substr(0, max_refusal_text_bytes);
  } else {
    auto is_map = value.shape == meaning::map;
    to += is_map ? '{' : '[';
    for (size_t i = 0; i < value.elements.size() && to.size() < max_refusal_text_bytes; ++i)
      append_text(to.append(i == 0 ? "" : is_map && i % 2 == 1 ? ": " : ", "), value.elements[i]);
    to += is_map ? '}' : ']';
  }
}

} // namespace

reply_value unpacked(const reply_value& reply, bool has_shapes) {
  if (reply.shape == meaning::packed) {
    packed_reply::reader from{reply.text};
    return unpack_next(from, has_shapes, 0);
  }
  reply_value copy{reply.type, reply.integer, reply.text, {}, reply.shape};
  copy.elements.reserve(reply.elements.size());
  for (auto& element : reply.elements)
    copy.elements.push_back(unpacked(element, has_shapes));
  return copy;
}

namespace internal {

// -- writing --------------------------------------------------------------------

reply_value refusal_of(const reply_value& error) {
  reply_value both{.type = reply_value::kind::array,
                   .elements = {{.type = reply_value::kind::bulk}, unpacked(error, true)},
                   .shape = meaning::refusal};
  auto& text = both.elements[0].text;
  append_text(text, both.elements[1]);
  text.resize(std::min(text.size(), max_refusal_text_bytes));
  return both;
}

void result_writer::text(std::string_view bytes) {
  bytes_ += reply::text_bytes + bytes.size();
  values.text(bytes);
}

void result_writer::real(double value) {
  bytes_ += reply::text_bytes;
  ++reals_;
  values.real(value);
}

bool result_writer::array(size_t size, packed_reply::kind what) {
  bytes_ += reply::text_bytes + size * reply::element_bytes;
  values.array(fits_into_reply(bytes_) ? size : 0, what);
  return fits_into_reply(bytes_);
}

size_t result_writer::record(const std::type_info& type, const std::string* names, size_t all) {
  auto index = static_cast<size_t>(std::ranges::find(definitions_, names, &definition::names) - definitions_.begin());
  if (index == definitions_.size()) {
    const std::span known{names, known_.count(type, all)};
    auto& added = definitions_.emplace_back(names, known.size(), reply::text_bytes);
    for (auto& name : known)
      added.bytes += 2 * reply::element_bytes + reply::text_bytes + name.size();
    values.define(known);
  }
  bytes_ += definitions_[index].bytes;
  if (!fits_into_reply(bytes_)) {
    values.array(0);
    return 0;
  }
  values.record(static_cast<uint16_t>(index));
  return definitions_[index].fields;
}

std::optional<reply_value> result_writer::finish() && {
  constexpr size_t max_real_bytes = 24;
  if (auto first = packed_reply::cursor{values.values()}.next(); !first.has_values())
    return scalar_of(first, meaning_of(first.what));
  if (!fits_into_reply(bytes_ + reals_ * max_real_bytes) && !fits_into_reply(bytes_ + bytes_of_reals(values.values())))
    return std::nullopt;
  return reply_value{.type = reply_value::kind::bulk, .text = std::move(values).finish(), .shape = meaning::packed};
}

// -- reading --------------------------------------------------------------------

/// Under earlier rules, replicas send arrays.
result_reader::result_reader(const reply_value& reply) : first_{token_of(reply)} {
  if (first_.has_values()) {
    packed_reply::writer to;
    pack(reply, to);
    repacked_ = std::move(to).finish();
  } else if (reply.shape != meaning::packed) {
    return;
  }
  values_ = packed_reply::reader{first_.has_values() ? repacked_ : reply.text};
  first_ = next();
}

size_t result_reader::begin_struct(const packed_reply::token& found, const type_facts& owner, const std::string* names) {
  if (found.what != packed_reply::kind::record) {
    expect_array(found, found.size / 2 * 2);
    return found.size / 2;
  }
  if (checked_.size() <= found.definition)
    checked_.resize(found.definition + 1U);
  if (std::exchange(checked_[found.definition], names) != names)
    for (size_t i = 0; i < std::min(found.size, owner.part_count); ++i)
      if (values_.name(found, i) != names[i])
        owner.throw_other_field(i);
  return found.size;
}

packed_reply::token result_reader::next_field(const packed_reply::token& found, const type_facts& owner, size_t index,
                                              const std::string& name) {
  if (found.what != packed_reply::kind::record && next().text != name)
    owner.throw_other_field(index);
  return next();
}

void throw_other_type() {
  throw decode_error{"the reply has another type"};
}

void expect_range(bool is_within) {
  if (!is_within)
    throw decode_error{"a number is too large for its type"};
}

} // namespace internal

} // namespace synod::encoding
