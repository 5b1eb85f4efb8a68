// A set of small numbers.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

namespace synod::redis {

/// A set of the numbers below `Size`. Unlike `std::bitset`, it finds the next member quickly.
template <size_t Size>
class index_set {
public:
  void set(size_t index, bool is_member = true) {
    auto bit = uint64_t{1} << index % word_bits;
    auto& word = words_[index / word_bits];
    word = is_member ? word | bit : word & ~bit;
  }
  /// Returns the first member from `index` on, or `Size` if there is none.
  size_t next(size_t index) const {
    for (; index < Size; index += word_bits - index % word_bits)
      if (auto later = words_[index / word_bits] >> index % word_bits)
        return index + static_cast<size_t>(std::countr_zero(later));
    return Size;
  }

private:
  static constexpr size_t word_bits = 64;
  static_assert(Size % word_bits == 0);

  std::array<uint64_t, Size / word_bits> words_{};
};

} // namespace synod::redis
