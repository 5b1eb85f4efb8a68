#include "synod/actors/library/encoding.hpp"

#include "synod/actors/library/command_encoding.hpp"
#include "synod/actors/role/command_table.hpp"
#include "synod/messages/varint.hpp"

#include <cxxabi.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <memory>

namespace synod::encoding {

void writer::number(uint64_t value) {
  write_varint(std::back_inserter(bytes), value);
}

void writer::text(std::string_view value) {
  number(value.size());
  bytes += value;
}

void writer::insert_size(size_t start) {
  std::string size;
  write_varint(std::back_inserter(size), bytes.size() - start);
  bytes.insert(start, size);
}

void writer::sorted(std::vector<std::string> elements) {
  std::sort(elements.begin(), elements.end());
  number(elements.size());
  for (auto& element : elements)
    bytes += element;
}

uint64_t reader::number(uint64_t max) {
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
  if (size > rest_.size())
    throw decode_error{"the bytes end too early"};
  auto taken = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return taken;
}

size_t reader::enter(size_t element_bytes) {
  auto count = number(rest_.size());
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
    throw decode_error{"the type " + type_name(*owner.type) + " has \"" + owner.field_definitions()[index]
                       + "\" where the sender has another field; fields can only be appended"};
}

void reader::expect_end() const {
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
  std::array<char, 32> text{};
  return value == value ? std::string{text.data(), std::to_chars(text.begin(), text.end(), value).ptr} : "nan";
}

std::string type_name(const std::type_info& type) {
  std::unique_ptr<char, decltype(&std::free)> demangled{abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr), &std::free};
  return demangled ? demangled.get() : type.name();
}

} // namespace synod::encoding
