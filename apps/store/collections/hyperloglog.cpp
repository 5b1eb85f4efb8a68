#include "synod/apps/store/collections/hyperloglog.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <span>

namespace synod::redis {

namespace {

constexpr int index_bits = std::countr_zero(hyperloglog::register_count), other_hash_bits = 64 - index_bits;
constexpr size_t register_bits = 6, register_values = 1 << register_bits;
constexpr std::string_view sparse_header{"HYLL\1\0\0\0\0\0\0\0\0\0\0\x80", 16}; // The last bit marks the count as outdated.
constexpr size_t encoding_offset = 4;
constexpr size_t dense_bytes = sparse_header.size() + hyperloglog::register_count * register_bits / 8;
constexpr size_t max_sparse_bytes = 3000, max_sparse_value = 32, max_short_zero_run = 64, max_value_run = 4;

uint64_t little_endian(std::string_view bytes) {
  uint64_t number = 0;
  for (size_t i = 0; i < bytes.size(); ++i)
    number |= uint64_t{static_cast<uint8_t>(bytes[i])} << 8 * i;
  return number;
}

/// MurmurHash64A, with Redis's seed.
uint64_t hash_of_element(std::string_view bytes) {
  constexpr uint64_t factor = 0xc6a4a7935bd1e995;
  auto fold = [](uint64_t bits) { return bits ^ bits >> 47; };
  uint64_t hash = 0xadc83b19 ^ bytes.size() * factor;
  for (; bytes.size() >= 8; bytes.remove_prefix(8))
    hash = (hash ^ fold(little_endian(bytes.substr(0, 8)) * factor) * factor) * factor;
  if (!bytes.empty())
    hash = (hash ^ little_endian(bytes)) * factor;
  return fold(fold(hash) * factor);
}

uint8_t dense_register(std::string_view encoded, size_t index) {
  auto bit = index * register_bits;
  return (little_endian(encoded.substr(sparse_header.size() + bit / 8, 2)) >> bit % 8) % register_values;
}

// Eight registers take six bytes in a dense string. The next two functions convert them from and to eight bytes.
constexpr size_t group_registers = 8, group_bytes = 6;
static_assert(std::endian::native == std::endian::little);

void spread_group(const char* from, uint8_t* to) {
  uint32_t low = 0;
  uint16_t high = 0;
  std::memcpy(&low, from, sizeof low);
  std::memcpy(&high, from + sizeof low, sizeof high);
  auto bits = low | uint64_t{high} << 32;
  bits = (bits & 0xffffff) | bits >> 24 << 32;
  bits = (bits & 0x0000'0fff'0000'0fff) | (bits & 0x00ff'f000'00ff'f000) << 4;
  bits = (bits & 0x003f'003f'003f'003f) | (bits & 0x0fc0'0fc0'0fc0'0fc0) << 2;
  std::memcpy(to, &bits, group_registers);
}

void join_group(const uint8_t* from, char* to) {
  uint64_t bits = 0;
  std::memcpy(&bits, from, group_registers);
  bits = (bits & 0x003f'003f'003f'003f) | (bits & 0x3f00'3f00'3f00'3f00) >> 2;
  bits = (bits & 0x0000'0fff'0000'0fff) | (bits & 0x0fff'0000'0fff'0000) >> 4;
  bits = (bits & 0xffffff) | bits >> 32 << 24;
  std::memcpy(to, &bits, group_bytes);
}

void write_dense_header(char* to) {
  sparse_header.copy(to, sparse_header.size());
  to[encoding_offset] = 0;
}

// The two series of the estimate. IEEE 754 defines the rounding of all their operations. Products that are added have a power of
// two as one factor, so a fused multiply-add gives the same result.

double sigma(double x) {
  auto sum = x;
  for (double weight = 1, before = -1; sum != before; weight *= 2) {
    before = sum;
    x *= x;
    sum += x * weight;
  }
  return sum;
}

double tau(double x) {
  if (x == 0)
    return 0;
  auto sum = 1 - x;
  for (double weight = 0.5, before = -1; sum != before; weight /= 2) {
    before = sum;
    x = std::sqrt(x);
    sum -= (1 - x) * (1 - x) * weight;
  }
  return sum / 3;
}

} // namespace

hyperloglog::sample hyperloglog::sample_of(std::string_view element) {
  auto hash = hash_of_element(element);
  return {static_cast<uint16_t>(hash % register_count),
          static_cast<uint8_t>(1 + std::min(std::countr_zero(hash >> index_bits), other_hash_bits))};
}

bool hyperloglog::has_header(std::string_view encoded) {
  return encoded.size() >= sparse_header.size() && encoded.starts_with("HYLL")
         && (encoded[encoding_offset] == 1 || (encoded[encoding_offset] == 0 && encoded.size() == dense_bytes));
}

bool hyperloglog::is_dense(std::string_view encoded) {
  return encoded[encoding_offset] == 0;
}

bool hyperloglog::dense_covers(std::string_view encoded, sample added) {
  return is_dense(encoded) && dense_register(encoded, added.index) >= added.value;
}

void hyperloglog::add_to_dense(std::span<char> encoded, std::span<const sample> added) {
  write_dense_header(encoded.data());
  for (auto [index, value] : added) {
    auto* stored = &encoded[sparse_header.size() + index / group_registers * group_bytes];
    std::array<uint8_t, group_registers> group{};
    spread_group(stored, group.data());
    group[index % group_registers] = std::max(group[index % group_registers], value);
    join_group(group.data(), stored);
  }
}

bool hyperloglog::add(sample added) {
  auto is_higher = added.value > registers_[added.index];
  if (is_higher) {
    registers_[added.index] = added.value;
    raised_.set(added.index);
  }
  return is_higher;
}

void hyperloglog::merge_dense(std::string_view encoded) {
  is_dense_ = true;
  std::array<uint8_t, register_count> others; // NOLINT(cppcoreguidelines-pro-type-member-init): the next loop fills it.
  for (size_t i = 0; i < register_count / group_registers; ++i)
    spread_group(&encoded[sparse_header.size() + i * group_bytes], &others[i * group_registers]);
  std::ranges::transform(registers_, others, registers_.begin(),
                         [](uint8_t own, uint8_t other) { return own < other ? other : own; });
}

bool hyperloglog::merge(std::string_view encoded) {
  if (is_dense(encoded)) {
    merge_dense(encoded);
    return true;
  }
  size_t index = 0;
  for (auto offset = sparse_header.size(); offset < encoded.size();) {
    size_t code = static_cast<uint8_t>(encoded[offset++]);
    auto has_value = code >= 0x80, is_long = !has_value && code >= 0x40;
    if (is_long && offset == encoded.size())
      return false;
    auto run = 1
               + (has_value ? code % max_value_run
                  : is_long ? (code - 0x40) << 8 | static_cast<uint8_t>(encoded[offset++])
                            : code);
    if (run > register_count - index)
      return false;
    for (size_t i = 0; has_value && i < run; ++i)
      add({static_cast<uint16_t>(index + i), static_cast<uint8_t>(1 + (code - 0x80) / max_value_run)});
    index += run;
  }
  return index == register_count;
}

/// Returns false if the registers need the dense encoding.
bool hyperloglog::append_sparse(std::string& to) const {
  for (size_t index = 0, run = 0; index < register_count && to.size() <= max_sparse_bytes; index += run) {
    size_t value = registers_[index];
    if (value > max_sparse_value)
      return false;
    if (value != 0) {
      for (run = 1; run < max_value_run && index + run < register_count && registers_[index + run] == value;)
        ++run;
      to += static_cast<char>(0x80 + (value - 1) * max_value_run + run - 1);
    } else {
      run = raised_.next(index) - index;
      if (run > max_short_zero_run)
        to += static_cast<char>(0x40 + ((run - 1) >> 8));
      to += static_cast<char>(run - 1);
    }
  }
  return to.size() <= max_sparse_bytes;
}

std::string hyperloglog::encode() const {
  std::string encoded{sparse_header};
  if (!is_dense_ && append_sparse(encoded))
    return encoded;
  encoded.resize(dense_bytes);
  write_dense_header(encoded.data());
  auto* groups = &encoded[sparse_header.size()];
  for (size_t i = 0; i < register_count / group_registers; ++i)
    join_group(&registers_[i * group_registers], groups + i * group_bytes);
  return encoded;
}

/// Returns the number of registers with each value.
std::array<unsigned, 64> hyperloglog::histogram() const {
  std::array<unsigned, register_values> counts{};
  if (!is_dense_) {
    counts[0] = register_count;
    for (auto index = raised_.next(0); index < register_count; index = raised_.next(index + 1), --counts[0])
      ++counts[registers_[index]];
    return counts;
  }
  std::array<decltype(counts), 4> parts{}; // With one array, each increment would wait for the previous one of its value.
  for (size_t i = 0; i < register_count; i += parts.size()) {
    ++parts[0][registers_[i]];
    ++parts[1][registers_[i + 1]];
    ++parts[2][registers_[i + 2]];
    ++parts[3][registers_[i + 3]];
  }
  for (auto& part : parts)
    std::ranges::transform(counts, part, counts.begin(), std::plus{});
  return counts;
}

int64_t hyperloglog::estimate() const {
  constexpr double size = register_count, alpha = 0.721347520444481703680; // 1 / (2 ln 2)
  auto counts = histogram();
  if (counts[0] == register_count)
    return 0;
  auto sum = size * tau((size - counts[other_hash_bits + 1]) / size);
  for (size_t value = other_hash_bits; value > 0; --value)
    sum = (sum + counts[value]) / 2;
  sum += size * sigma(counts[0] / size);
  return sum > 0 && alpha * size * size / sum < 0x1p63 ? std::llround(alpha * size * size / sum) : INT64_MAX;
}

} // namespace synod::redis
