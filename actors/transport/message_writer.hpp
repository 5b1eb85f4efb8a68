// Writes messages for other processes.
#pragma once

#include <caf/all.hpp>

#include <bit>
#include <cmath>
#include <cstdint>
#include <string>

namespace synod {

/// Passes values on to one of CAF's serializers, but writes `float` and `double` as their IEEE 754 bits. CAF 0.17 computes the
/// same bits for normal numbers, but loops forever on infinity. `bounded_reader` is the counterpart.
class message_writer : public caf::serializer {
public:
  explicit message_writer(caf::serializer& out) : serializer{out.context()}, out_{out} {}

  /// Returns false if an infinity or a NaN was written.
  bool all_finite() const { return all_finite_; }

  caf::error begin_object(uint16_t& type, std::string& name) override { return out_.begin_object(type, name); }
  caf::error end_object() override { return out_.end_object(); }
  caf::error begin_sequence(size_t& size) override { return out_.begin_sequence(size); }
  caf::error end_sequence() override { return out_.end_sequence(); }
  caf::error apply_raw(size_t size, void* from) override { return out_.apply_raw(size, from); }

protected:
  caf::error apply_impl(float& value) override { return write_bits<uint32_t>(value); }
  caf::error apply_impl(double& value) override { return write_bits<uint64_t>(value); }
  caf::error apply_impl(int8_t& value) override { return out_.apply(value); }
  caf::error apply_impl(uint8_t& value) override { return out_.apply(value); }
  caf::error apply_impl(int16_t& value) override { return out_.apply(value); }
  caf::error apply_impl(uint16_t& value) override { return out_.apply(value); }
  caf::error apply_impl(int32_t& value) override { return out_.apply(value); }
  caf::error apply_impl(uint32_t& value) override { return out_.apply(value); }
  caf::error apply_impl(int64_t& value) override { return out_.apply(value); }
  caf::error apply_impl(uint64_t& value) override { return out_.apply(value); }
  caf::error apply_impl(long double& value) override { return out_.apply(value); }
  caf::error apply_impl(std::string& value) override { return out_.apply(value); }
  caf::error apply_impl(std::u16string& value) override { return out_.apply(value); }
  caf::error apply_impl(std::u32string& value) override { return out_.apply(value); }

private:
  template <class Bits>
  caf::error write_bits(auto number) {
    all_finite_ &= std::isfinite(number);
    auto bits = std::bit_cast<Bits>(number);
    return out_.apply(bits);
  }

  caf::serializer& out_;
  bool all_finite_ = true;
};

} // namespace synod
