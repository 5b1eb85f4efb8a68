// Commands on single members of sorted sets.
#include "synod/apps/store/commands/sorted_sets.hpp"
#include "synod/apps/store/commands/scanning.hpp"
#include "synod/apps/store/commands/table.hpp"

#include <algorithm>
#include <cmath>

namespace synod::redis {

namespace {

// -- reading ------------------------------------------------------------------

void zcard(const machine& m, arguments args, reply result) {
  write_count(sorted_set{m.items(args[1], sorted_type)}.size(), result);
}

void write_score_of(sorted_set set, std::string_view member, reply result) {
  auto score = set.score(member);
  if (score)
    write_score(*score, result);
  else
    result.nil();
}

void zscore(const machine& m, arguments args, reply result) {
  write_score_of(sorted_set{m.items(args[1], sorted_type)}, args[2], result);
}

void zmscore(const machine& m, arguments args, reply result) {
  sorted_set set{m.items(args[1], sorted_type)};
  m.budget().spend(args.size() - 2, cost::search);
  array_writer out{result, args.size() - 2};
  for (auto member : args.subspan(2))
    write_score_of(set, member, out.next());
}

template <bool IsReversed>
void zrank(const machine& m, arguments args, reply result) {
  sorted_set set{m.items(args[1], sorted_type)};
  auto score = set.score(args[2]);
  if (!score)
    return result.nil();
  auto rank = set.rank({args[2], *score});
  write_count(IsReversed ? set.size() - 1 - rank : rank, result);
}

void zrandmember(const machine& m, arguments args, reply result) {
  sample_options options{args.subspan(2), "withscores"};
  sorted_set set{m.items(args[1], sorted_type)};
  std::vector<scored_member> members;
  for (auto rank : random_ranks(m, set.size(), options.count.value_or(1)))
    members.push_back(set[rank]);
  if (options.count)
    write_scored(m, members, options.has_values, result);
  else if (members.empty())
    result.nil();
  else
    result.bulk(members[0].member);
}

void zscan(const machine& m, arguments args, reply result) {
  scan_members(m, args, sorted_type, result);
}

// -- adding and removing ------------------------------------------------------

struct add_options {
  bool nx = false, xx = false, gt = false, lt = false, counts_changes = false, increments = false;
  arguments pairs;

  add_options(arguments args, bool is_increment) : increments{is_increment}, pairs{args} {
    for (bool* flag = nullptr; !pairs.empty() && (flag = flag_named(pairs[0])); pairs = pairs.subspan(1))
      *flag = true;
    if (pairs.empty() || pairs.size() % 2 != 0)
      refuse(errors::syntax);
    if (nx && xx)
      refuse("ERR XX and NX options at the same time are not compatible");
    if (nx + gt + lt > 1)
      refuse("ERR GT, LT, and/or NX options at the same time are not compatible");
    if (increments && pairs.size() > 2)
      refuse("ERR INCR option supports a single increment-element pair");
  }

  bool* flag_named(std::string_view word) {
    const std::pair<std::string_view, bool*> flags[] = {
      {"nx", &nx}, {"xx", &xx}, {"gt", &gt}, {"lt", &lt}, {"ch", &counts_changes}, {"incr", &increments}};
    for (auto [name, flag] : flags)
      if (is(word, name))
        return flag;
    return nullptr;
  }

  /// Returns the member's next score, or `nullopt` if the options leave the member alone.
  std::optional<double> next_score(std::optional<double> old, double given) const {
    if (old ? nx : xx)
      return std::nullopt;
    auto score = old && increments ? *old + given : given;
    if (std::isnan(score))
      refuse("ERR resulting score is not a number (NaN)");
    return old && ((gt && score <= *old) || (lt && score >= *old)) ? std::nullopt : std::optional{score};
  }
};

template <bool IsIncrement>
void zadd(machine& m, arguments args, reply result) {
  add_options options{args.subspan(2), IsIncrement};
  m.budget().spend(options.pairs.size() / 2, 3 * cost::search);
  std::vector<scored_member> given;
  for (size_t i = 0; i < options.pairs.size(); i += 2)
    given.push_back({options.pairs[i + 1], score_in(options.pairs[i])});
  collection set{m, args[1], sorted_type};
  size_t counted = 0;
  std::optional<double> score;
  auto has_index = sorted_set{*set}.has_index();
  for (auto [member, number] : given) {
    auto key = has_index ? sorted_set::hashed_key(member) : std::string{};
    auto found = has_index ? set->find(key) : tree::search_result{};
    auto old = found.value ? sorted_set::hashed({key, *found.value}).score
               : has_index ? std::nullopt
                           : sorted_set{*set}.score(member);
    score = options.next_score(old, number);
    if (!score || score == old)
      continue;
    if (has_index) {
      auto packed = sorted_set::packed_score(*score);
      if (old)
        set.replace(found.rank, {key, packed});
      else
        set.insert(found.rank, {key, packed});
    }
    if (old)
      set.remove(sorted_set::order_key({member, *old}));
    set.put({sorted_set::order_key({member, *score}), {}});
    if (!has_index && sorted_set{*set}.needs_index()) {
      m.budget().count(set->size() * cost::search);
      set.assign(sorted_set{*set}.with_index());
      has_index = true;
    }
    counted += !old || options.counts_changes;
  }
  set.finish(options.increments ? "zincr" : "zadd");
  if (!options.increments)
    write_count(counted, result);
  else if (score)
    write_score(*score, result);
  else
    result.nil();
}

void zrem(machine& m, arguments args, reply result) {
  collection set{m, args[1], sorted_type};
  m.budget().spend(args.size() - 2, 2 * cost::search);
  size_t removed = 0;
  for (auto member : args.subspan(2))
    if (sorted_set before{*set}; auto score = before.score(member)) {
      if (before.has_index())
        set.remove(sorted_set::hashed_key(member));
      removed += set.remove(sorted_set::order_key({member, *score}));
    }
  set.finish("zrem");
  write_count(removed, result);
}

// -- popping ------------------------------------------------------------------

/// Removes the members with the lowest or highest scores, after `write` has written them.
void pop_members(machine& m, std::string_view key, bool is_min, size_t count, auto write) {
  collection stored{m, key, sorted_type};
  sorted_set set{*stored};
  count = std::min(count, set.size());
  auto ranks = is_min ? rank_range{0, count} : rank_range{set.size() - count, set.size()};
  pay_for_erasing(m, set, ranks);
  write(members_of(m, set, ranks, !is_min, cost::reply_element));
  erase_ranks(m, stored, ranks);
  stored.finish(is_min ? "zpopmin" : "zpopmax");
}

template <bool IsMin>
void zpop(machine& m, arguments args, reply result) {
  if (args.size() > 3)
    refuse(errors::syntax);
  pop_members(m, args[1], IsMin, args.size() == 3 ? count_in(args[2]) : 1,
              [&](const auto& members) { write_scored(m, members, true, result); });
  if (args.size() == 2)
    result.shape(shape::PLAIN);
}

void zmpop(machine& m, arguments args, reply result) {
  multiple_pop options{args.subspan(1), "min", "max"};
  auto key = first_present(m, options.keys, sorted_type);
  if (!key)
    return result.no_array();
  pop_members(m, *key, options.is_first_side, options.count, [&](const auto& members) {
    for (auto& scored : members)
      m.budget().spend_on_reply(3, scored.member.size());
    array_writer out{array_writer{result, 2}.field(*key), members.size()};
    for (auto& scored : members)
      write_score(scored.score, array_writer{out.next(), 2}.field(scored.member));
  });
}

std::optional<wait_condition> waits_for_member(arguments args) {
  return wait_condition{args.subspan(1, args.size() - 2), sorted_type, timeout_in(args.back())};
}

template <bool IsMin>
void bzpop(machine& m, arguments args, reply result) {
  auto key = first_present(m, waits_for_member(args)->keys, sorted_type);
  if (!key)
    return result.no_array();
  pop_members(m, *key, IsMin, 1, [&](const auto& members) {
    m.budget().spend_on_reply(3, members[0].member.size());
    array_writer out{result, 3};
    out.next().bulk(*key);
    write_score(members[0].score, out.field(members[0].member));
  });
}

std::optional<wait_condition> waits_for_members(arguments args) {
  return wait_condition{multiple_pop{args.subspan(2), "min", "max"}.keys, sorted_type, timeout_in(args[1])};
}

void bzmpop(machine& m, arguments args, reply result) {
  waits_for_members(args);
  zmpop(m, args.subspan(1), result);
}

} // namespace

std::span<const command> sorted_set_commands() {
  using namespace row;
  static constexpr command table[] = {
    reads("zcard", 2, zcard),
    reads("zscore", 3, zscore),
    reads("zmscore", -3, zmscore),
    reads("zrank", 3, zrank<false>),
    reads("zrevrank", 3, zrank<true>),
    reads("zrandmember", -2, zrandmember),
    pausing(reads("zscan", -3, zscan)),
    adds("zadd", -4, zadd<false>),
    adds("zincrby", 4, zadd<true>),
    writes("zrem", -3, zrem),
    writes("zpopmin", -2, zpop<true>),
    writes("zpopmax", -2, zpop<false>),
    writes("zmpop", -4, zmpop, no_keys),
    blocking(writes("bzpopmin", -3, bzpop<true>, {1, -2}), waits_for_member),
    blocking(writes("bzpopmax", -3, bzpop<false>, {1, -2}), waits_for_member),
    blocking(writes("bzmpop", -5, bzmpop, no_keys), waits_for_members),
  };
  return table;
}

} // namespace synod::redis
