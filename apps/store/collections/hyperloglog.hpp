// Estimates the number of distinct elements.
#pragma once

#include "synod/apps/store/collections/index_set.hpp"

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace synod::redis {

/// The registers of a HyperLogLog. Hash and string format are those of Redis, so values can move in both directions.
///
///     header  "HYLL", the encoding (0: dense, 1: sparse), 3 unused bytes, and a cached count of 8 bytes
///     dense   6 bits for each register, starting with the lowest bit of a byte
///     sparse  runs of equal registers: 00nnnnnn and 01nnnnnn nnnnnnnn are n + 1 zeros; 1vvvvvnn is n + 1 times v + 1
///
/// The cached count is never used, and is written as outdated. Updating it would turn each PFCOUNT into a write.
class hyperloglog {
public:
  static constexpr size_t register_count = 1 << 14;

  /// The contribution of one element.
  struct sample {
    uint16_t index;
    uint8_t value;
  };
  static sample sample_of(std::string_view element);

  static bool has_header(std::string_view encoded);
  /// The next three functions require `has_header`.
  static bool is_dense(std::string_view encoded);
  /// Returns whether the string is dense, and `add` would not change it.
  static bool dense_covers(std::string_view encoded, sample added);
  /// Changes a dense string as `merge`, `add` and `encode` would.
  static void add_to_dense(std::span<char> encoded, std::span<const sample> added);

  /// Returns whether a register has changed.
  bool add(sample added);
  /// Adds all elements of a string with a header. Returns false if the string is malformed.
  bool merge(std::string_view encoded);
  /// Returns a sparse string, unless that would be too long or a merged string was dense.
  std::string encode() const;
  /// Returns the improved estimate of Ertl, *New cardinality estimation algorithms for HyperLogLog sketches*, algorithm 6.
  int64_t estimate() const;

private:
  void merge_dense(std::string_view encoded);
  std::array<unsigned, 64> histogram() const;
  bool append_sparse(std::string& to) const;

  std::array<uint8_t, register_count> registers_{};
  index_set<register_count> raised_; // the registers above 0, unless `is_dense_`
  bool is_dense_ = false;
};

} // namespace synod::redis
