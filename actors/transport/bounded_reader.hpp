// Reads messages of other processes without trusting their sizes.
#pragma once

#include "synod/actors/role/diagnostics/error_text.hpp"

#include <caf/all.hpp>
#include <caf/binary_deserializer.hpp>

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace synod {

/// CAF's binary format, with two limits that CAF does not have. A sequence cannot announce more elements than the remaining bytes
/// can hold, because CAF allocates memory for them before it reads them. Messages within messages are nested at most `max_depth`
/// deep, because each level needs a part of the stack.
class bounded_reader : public caf::deserializer {
public:
  static constexpr int max_depth = 16;
  static constexpr size_t max_name_bytes = 200; ///< of a type, in an error

  bounded_reader(caf::execution_unit* unit, std::string_view bytes) : deserializer{unit}, in_{unit, bytes.data(), bytes.size()} {}

  /// Reads a message. Unlike CAF's `operator()`, it also returns the errors of messages within other values.
  caf::error read(caf::message& content) try {
    auto problem = content.load(*this);
    if (problem == caf::sec::unknown_type && problem.context().match_elements<std::string>())
      return caf::make_error(caf::sec::unknown_type, "the type "
                                                       + problem.context().get_as<std::string>(0).substr(0, max_name_bytes)
                                                       + " is not registered on the receiving node");
    return !problem && (failed_ || depth_ != 0) ? caf::sec::invalid_argument : problem;
  } catch (...) { // From a user's `inspect`, or there is no memory for the value.
    return runtime_failure(text_of(std::current_exception()));
  }

  caf::error begin_object(uint16_t& type, std::string& name) override {
    auto problem = note(++depth_ > max_depth ? caf::error{caf::sec::invalid_argument} : in_.begin_object(type, name));
    depth_ -= name == "@<>"; // CAF does not call `end_object` for an empty message.
    return problem;
  }
  caf::error end_object() override {
    --depth_;
    return note(in_.end_object());
  }
  caf::error begin_sequence(size_t& size) override {
    auto problem = in_.begin_sequence(size);
    return note(!problem && size / 8 > in_.remaining() ? caf::error{caf::sec::end_of_stream}
                                                       : problem); // Eight flags are one byte.
  }
  caf::error end_sequence() override { return note(in_.end_sequence()); }
  caf::error apply_raw(size_t size, void* to) override { return note(in_.apply_raw(size, to)); }

protected:
  caf::error apply_impl(int8_t& value) override { return note(in_.apply(value)); }
  caf::error apply_impl(uint8_t& value) override { return note(in_.apply(value)); }
  caf::error apply_impl(int16_t& value) override { return note(in_.apply(value)); }
  caf::error apply_impl(uint16_t& value) override { return note(in_.apply(value)); }
  caf::error apply_impl(int32_t& value) override { return note(in_.apply(value)); }
  caf::error apply_impl(uint32_t& value) override { return note(in_.apply(value)); }
  caf::error apply_impl(int64_t& value) override { return note(in_.apply(value)); }
  caf::error apply_impl(uint64_t& value) override { return note(in_.apply(value)); }
  caf::error apply_impl(float& value) override { return read_bits<uint32_t>(value); }
  caf::error apply_impl(double& value) override { return read_bits<uint64_t>(value); }
  caf::error apply_impl(long double& value) override { return note(in_.apply(value)); }
  caf::error apply_impl(std::string& value) override { return note(in_.apply(value)); }
  caf::error apply_impl(std::u16string& value) override { return note(in_.apply(value)); }
  caf::error apply_impl(std::u32string& value) override { return note(in_.apply(value)); }

private:
  /// See `message_writer`.
  template <class Bits, class Number>
  caf::error read_bits(Number& number) {
    Bits bits = 0;
    auto problem = note(in_.apply(bits));
    number = std::bit_cast<Number>(bits);
    return problem;
  }

  caf::error note(caf::error problem) {
    failed_ |= static_cast<bool>(problem);
    return problem;
  }

  caf::binary_deserializer in_;
  bool failed_ = false;
  int depth_ = 0;
};

} // namespace synod
