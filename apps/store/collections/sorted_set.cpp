#include "synod/apps/store/collections/sorted_set.hpp"

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/apps/library/trees/tree_builder.hpp"
#include "synod/apps/store/collections/members.hpp"

#include <endian.h>

#include <algorithm>
#include <bit>
#include <cstring>

namespace synod::redis {

namespace {

constexpr uint64_t sign_bit = uint64_t{1} << 63;

constexpr auto& max_unindexed_members = shrinkable<"store: members of a sorted set without an index", 16, 1, affects::results>();
constexpr size_t max_unindexed_bytes = 4096;
constexpr size_t touched_bytes = 128; // for `step_callback`: the cache lines that adding an item touches

uint64_t ordered_bits(double score) {
  auto bits = std::bit_cast<uint64_t>(score == 0 ? 0.0 : score);
  return (bits & sign_bit) != 0 ? -bits : bits | sign_bit;
}

/// The first three bytes have the upper 23 bits, and a bit that is set if the lower six bytes follow. They are left out if they
/// add only zeros, as for the integers up to 4096.
packer pack_score(std::string_view prefix, uint64_t bits) {
  auto is_long = bits << 23 != 0;
  const uint64_t head = htobe64(bits | uint64_t{is_long} << 40), tail = htobe64(bits << 16);
  char digits[3 + sizeof tail];
  std::memcpy(digits, &head, 3);
  std::memcpy(digits + 3, &tail, sizeof tail);
  packer packed{std::string{prefix}};
  packed.raw({digits, is_long ? 9u : 3u});
  return packed;
}

double unpack_score(unpacker& from) {
  auto bits = uint64_t{from.number<uint16_t>()} << 48;
  if (uint64_t third = from.number<uint8_t>(); third % 2 == 0) {
    bits |= third << 40;
  } else {
    bits |= uint64_t{from.number<uint16_t>()} << 32;
    bits |= from.number<uint32_t>();
  }
  return std::bit_cast<double>((bits & sign_bit) != 0 ? bits ^ sign_bit : -bits);
}

/// Comparing is much faster than copying.
size_t compared_bytes(const scored_member& a, const scored_member& b) {
  return std::min(a.member.size(), b.member.size()) / 16;
}

void add_index(trees::tree_builder& built, const std::vector<scored_member>& members, const sorted_set::step_callback& on_step) {
  std::vector<std::pair<uint32_t, const scored_member*>> by_hash;
  by_hash.reserve(members.size());
  for (auto& scored : members) {
    by_hash.emplace_back(member_hash(scored.member), &scored);
    on_step(scored.member.size());
  }
  std::sort(by_hash.begin(), by_hash.end(), [&](auto& a, auto& b) {
    on_step(a.first != b.first ? 0 : compared_bytes(*a.second, *b.second));
    return a.first != b.first ? a.first < b.first : a.second->member < b.second->member;
  });
  for (auto [hash, scored] : by_hash) {
    built.push_back({sorted_set::hashed_key(scored->member), sorted_set::packed_score(scored->score)});
    on_step(touched_bytes + scored->member.size());
  }
}

tree tree_of(const std::vector<scored_member>& sorted, bool has_index, const sorted_set::step_callback& on_step) {
  trees::tree_builder built;
  if (has_index)
    add_index(built, sorted, on_step);
  for (auto& scored : sorted) {
    built.push_back({sorted_set::order_key(scored), {}});
    on_step(touched_bytes + scored.member.size());
  }
  return built.finish();
}

} // namespace

sorted_set::sorted_set(const tree& items)
  : items_{&items}, index_size_{!items.empty() && items[0].key.starts_with(hashed_tag) ? items.size() / 2 : 0} {}

bool sorted_set::needs_index() const {
  return !has_index() && (size() > max_unindexed_members || items_->bytes() > max_unindexed_bytes);
}

tree sorted_set::with_index() const {
  if (has_index())
    return *items_;
  std::vector<scored_member> members;
  for (auto stored : items_->all())
    members.push_back(ordered(stored));
  return tree_of(members, true, [](size_t) {});
}

std::string sorted_set::hashed_key(std::string_view member) {
  return hashed_tag + member_key(member);
}

std::string sorted_set::order_key(scored_member of) {
  return std::move(pack_score("s", ordered_bits(of.score)).raw(of.member).bytes);
}

std::string sorted_set::packed_score(double score) {
  return pack_score("", ordered_bits(score)).bytes;
}

scored_member sorted_set::hashed(item stored) {
  unpacker value{stored.value};
  return {member_in(stored.key.substr(1)), unpack_score(value)};
}

scored_member sorted_set::ordered(item stored) {
  unpacker key{stored.key.substr(1)};
  auto score = unpack_score(key);
  return {key.rest, score};
}

std::optional<double> sorted_set::score(std::string_view member) const {
  if (!has_index()) {
    for (auto stored : items_->all())
      if (stored.key.ends_with(member) && ordered(stored).member.size() == member.size())
        return ordered(stored).score;
    return std::nullopt;
  }
  auto found = items_->find(hashed_key(member)).value;
  unpacker value{found.value_or("")};
  return found ? std::optional{unpack_score(value)} : std::nullopt;
}

size_t sorted_set::count_below(double score, bool or_equal) const {
  return items_->find(pack_score("s", ordered_bits(score) + or_equal).bytes).rank - index_size_;
}

size_t sorted_set::count_below(std::string_view member, bool or_equal) const {
  size_t low = 0;
  for (auto high = size(); low < high;) {
    auto middle = (low + high) / 2;
    auto order = (*this)[middle].member.compare(member);
    if (order < 0 || (order == 0 && or_equal))
      low = middle + 1;
    else
      high = middle;
  }
  return low;
}

void sorted_set::sort(std::vector<scored_member>& members, const step_callback& on_step) {
  auto is_before = [&](auto& a, auto& b) {
    on_step(compared_bytes(a, b));
    return a < b;
  };
  if (!std::is_sorted(members.begin(), members.end(), is_before))
    std::sort(members.begin(), members.end(), is_before);
}

tree sorted_set::build(std::vector<scored_member> members, const step_callback& on_step) {
  sort(members, on_step);
  size_t bytes = 0;
  for (auto& scored : members)
    bytes += scored.member.size();
  return tree_of(members, members.size() > max_unindexed_members || bytes > max_unindexed_bytes, on_step);
}

} // namespace synod::redis
