#include "synod/actors/redis/collections/sorted_set.hpp"

#include "synod/actors/redis/collections/members.hpp"

#include <algorithm>
#include <bit>

namespace synod::redis {

namespace {

constexpr uint64_t sign_bit = uint64_t{1} << 63;

uint64_t ordered_bits(double score) {
  auto bits = std::bit_cast<uint64_t>(score == 0 ? 0.0 : score);
  return (bits & sign_bit) != 0 ? ~bits : bits | sign_bit;
}

double unpack_score(unpacker& from) {
  auto bits = from.number<uint64_t>();
  return std::bit_cast<double>((bits & sign_bit) != 0 ? bits ^ sign_bit : ~bits);
}

} // namespace

std::string sorted_set::hashed_key(std::string_view member) {
  return hashed_tag + member_key(member);
}

std::string sorted_set::order_key(scored_member of) {
  return std::move(packer{"s"}.number(ordered_bits(of.score)).raw(of.member).bytes);
}

std::string sorted_set::packed_score(double score) {
  return packer{}.number(ordered_bits(score)).bytes;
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
  auto found = items_.find(hashed_key(member)).value;
  unpacker value{found.value_or("")};
  return found ? std::optional{unpack_score(value)} : std::nullopt;
}

size_t sorted_set::count_below(double score, bool or_equal) const {
  return items_.find(packer{"s"}.number(ordered_bits(score) + or_equal).bytes).rank - size();
}

size_t sorted_set::count_below(std::string_view member, bool or_equal) const {
  size_t low = 0;
  for (auto high = size(); low < high;) {
    auto middle = (low + high) / 2;
    auto order = (*this)[middle].member.compare(member);
    order < 0 || (order == 0 && or_equal) ? low = middle + 1 : high = middle;
  }
  return low;
}

tree sorted_set::build(const std::vector<scored_member>& members, tree_garbage& garbage) {
  tree built;
  std::vector<std::pair<std::string, double>> keys(members.size());
  std::transform(members.begin(), members.end(), keys.begin(), [](auto& scored) {
    return std::pair{hashed_key(scored.member), scored.score};
  });
  std::sort(keys.begin(), keys.end());
  for (auto& [key, score] : keys)
    built.push_back({key, packed_score(score)}, garbage);
  auto by_score = members;
  std::sort(by_score.begin(), by_score.end());
  for (auto& scored : by_score)
    built.push_back({order_key(scored), {}}, garbage);
  return built;
}

} // namespace synod::redis
