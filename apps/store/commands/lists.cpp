// Commands on lists. An item of the tree has an element as its value, and no key.
#include "synod/apps/store/commands/parsing.hpp"
#include "synod/apps/store/commands/receipts.hpp"
#include "synod/apps/store/commands/replies.hpp"
#include "synod/apps/store/commands/table.hpp"
#include "synod/apps/store/state/collection.hpp"

#include <algorithm>

namespace synod::redis {

namespace {

constexpr auto list_type = value_type::list;

void write_elements(const machine& m, const tree& list, rank_range ranks, bool is_reversed, reply result) {
  pay_for_items(m, list, ranks);
  array_writer out{result, ranks.size()};
  for (auto visited : list.range(ranks.first, result.wanted() ? ranks.last : ranks.first, is_reversed))
    out.next().bulk(visited.value);
}

/// Returns the rank for an index, which counts from the end if it is negative. Returns `nullopt` if there is no such element.
std::optional<size_t> rank_at(int64_t index, size_t size) {
  auto rank = static_cast<size_t>(index) + (index < 0 ? size : 0);
  return rank < size ? std::optional{rank} : std::nullopt;
}

/// Pays for the comparison.
bool has_element(const machine& m, item candidate, std::string_view wanted) {
  m.budget().spend(1, cost::step + (candidate.value.size() == wanted.size() ? wanted.size() * cost::byte : 0));
  return candidate.value == wanted;
}

// -- reading ------------------------------------------------------------------

void llen(const machine& m, arguments args, reply result) {
  write_count(m.items(args[1], list_type).size(), result);
}

void lindex(const machine& m, arguments args, reply result) {
  auto& list = m.items(args[1], list_type);
  auto rank = list.empty() ? std::nullopt : rank_at(integer_in(args[2]), list.size());
  if (rank)
    result.bulk(list[*rank].value);
  else
    result.nil();
}

void lrange(const machine& m, arguments args, reply result) {
  auto first = integer_in(args[2]), last = integer_in(args[3]);
  auto& list = m.items(args[1], list_type);
  write_elements(m, list, index_range(first, last, list.size()), false, result);
}

struct position_options {
  int64_t rank = 1;
  bool has_count = false;
  size_t count = 1;
  size_t max_compared = 0; // 0 means all

  explicit position_options(arguments options) {
    for (; !options.empty(); options = options.subspan(2)) {
      if (options.size() >= 2 && is(options[0], "rank"))
        rank = signed_count_in(options[1]);
      else if (options.size() >= 2 && is(options[0], "count"))
        count = count_in(options[1], 0, "ERR COUNT can't be negative");
      else if (options.size() >= 2 && is(options[0], "maxlen"))
        max_compared = count_in(options[1], 0, "ERR MAXLEN can't be negative");
      else
        refuse(errors::syntax);
      has_count |= is(options[0], "count");
      if (rank == 0)
        refuse("ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from "
               "the end of the list");
    }
  }
};

/// Returns the ranks of up to `count` matches, after skipping some. Visits at most `max_compared` elements. 0 means no limit.
std::vector<size_t> find_elements(const machine& m, const tree& list, std::string_view wanted, bool from_end, size_t count,
                                  size_t skipped = 0, size_t max_compared = 0) {
  std::vector<size_t> ranks;
  size_t compared = 0;
  for (auto visited : list.range(0, list.size(), from_end)) {
    ++compared;
    if (has_element(m, visited, wanted) && (skipped == 0 || skipped-- == 0)) {
      m.budget().hold(cost::listed_element_bytes);
      ranks.push_back(from_end ? list.size() - compared : compared - 1);
    }
    if ((count != 0 && ranks.size() == count) || compared == max_compared)
      break;
  }
  return ranks;
}

void lpos(const machine& m, arguments args, reply result) {
  position_options options{args.subspan(3)};
  auto ranks = find_elements(m, m.items(args[1], list_type), args[2], options.rank < 0, options.count,
                             static_cast<size_t>(std::abs(options.rank)) - 1, options.max_compared);
  if (!options.has_count)
    return ranks.empty() ? result.nil() : write_count(ranks[0], result);
  m.budget().spend_on_reply(ranks.size(), 0);
  array_writer out{result, ranks.size()};
  for (auto rank : ranks)
    write_count(rank, out.next());
}

// -- adding and changing ------------------------------------------------------

template <bool IsLeft, bool MustExist>
void push(machine& m, arguments args, reply result) {
  collection list{m, args[1], list_type};
  if (MustExist && list->empty())
    return result.integer(0);
  for (auto element : args.subspan(2))
    list.insert(IsLeft ? 0 : list->size(), {{}, element});
  write_count(list->size(), result);
  list.finish(IsLeft ? "lpush" : "rpush");
}

void linsert(machine& m, arguments args, reply result) {
  auto is_after = choice(args[2], "after", "before");
  collection list{m, args[1], list_type};
  auto pivot = find_elements(m, *list, args[3], false, 1);
  if (pivot.empty())
    return result.integer(list->empty() ? 0 : -1);
  list.insert(pivot[0] + is_after, {{}, args[4]});
  write_count(list->size(), result);
  list.finish("linsert");
}

void lset(machine& m, arguments args, reply result) {
  collection list{m, args[1], list_type};
  if (list->empty())
    refuse(errors::no_such_key);
  auto rank = rank_at(integer_in(args[2]), list->size());
  if (!rank)
    refuse("ERR index out of range");
  list.replace(*rank, {{}, args[3]});
  list.finish("lset");
  result.status("OK");
}

// -- removing -----------------------------------------------------------------

void ltrim(machine& m, arguments args, reply result) {
  auto first = integer_in(args[2]), last = integer_in(args[3]);
  collection list{m, args[1], list_type};
  auto kept = index_range(first, last, list->size());
  if (!list->empty())
    list.touch();
  list.erase(kept.last, list->size());
  list.erase(0, kept.first);
  list.finish("ltrim");
  result.status("OK");
}

void lrem(machine& m, arguments args, reply result) {
  auto count = integer_in(args[2]);
  collection list{m, args[1], list_type};
  auto ranks = find_elements(m, *list, args[3], count < 0, count < 0 ? -static_cast<size_t>(count) : static_cast<size_t>(count));
  m.budget().prepay(ranks.size(), cost::search);
  if (count >= 0) // Erasing from the end keeps the other ranks valid.
    std::reverse(ranks.begin(), ranks.end());
  for (auto rank : ranks) {
    list.erase(rank, rank + 1);
    m.budget().advance(cost::search);
  }
  list.finish("lrem");
  write_count(ranks.size(), result);
}

/// A count that asks for one element as the reply itself, not in an array. No client can give it.
constexpr size_t single_element = SIZE_MAX;

/// Requires a list that is not empty.
void pop_elements(machine& m, collection& list, bool is_left, size_t count, reply result) {
  auto taken = count == single_element ? 1 : std::min(count, list->size());
  auto ranks = is_left ? rank_range{0, taken} : rank_range{list->size() - taken, list->size()};
  if (count != single_element) {
    write_elements(m, *list, ranks, !is_left, result);
  } else {
    auto element = (*list)[ranks.first].value;
    m.budget().spend_on_reply(1, element.size());
    result.bulk(element);
  }
  list.erase(ranks.first, ranks.last);
  list.finish(is_left ? "lpop" : "rpop");
}

template <bool IsLeft>
void pop(machine& m, arguments args, reply result) {
  if (args.size() > 3)
    refuse(wrong_arity_error(args[0]));
  auto has_count = args.size() == 3;
  auto count = has_count ? count_in(args[2]) : single_element;
  if (collection list{m, args[1], list_type}; !list->empty())
    pop_elements(m, list, IsLeft, count, result);
  else if (has_count)
    result.no_array();
  else
    result.nil();
}

/// Pops from the first list that exists, and replies with its key and the result.
void pop_first_list(machine& m, arguments keys, bool is_left, size_t count, reply result) {
  auto key = first_present(m, keys, list_type);
  if (!key)
    return result.no_array();
  collection list{m, *key, list_type};
  pop_elements(m, list, is_left, count, array_writer{result, 2}.field(*key));
}

void lmpop(machine& m, arguments args, reply result) {
  multiple_pop options{args.subspan(1), "left", "right"};
  pop_first_list(m, options.keys, options.is_first_side, options.count, result);
}

/// The source is changed last, so that a rotation does not delete its key.
void move_element(machine& m, arguments args, bool from_left, bool to_left, reply result) {
  if (!first_present(m, args.subspan(1, 1), list_type))
    return result.nil();
  collection target{m, args[2], list_type};
  auto& elements = m.items(args[1], list_type);
  auto view = elements[from_left ? 0 : elements.size() - 1].value;
  m.budget().spend_on_reply(1, view.size());
  std::string element{view};
  result.bulk(element);
  target.insert(to_left ? 0 : target->size(), {{}, element});
  target.finish(to_left ? "lpush" : "rpush");
  collection source{m, args[1], list_type};
  auto rank = from_left ? 0 : source->size() - 1;
  source.erase(rank, rank + 1);
  source.finish(from_left ? "lpop" : "rpop");
}

void lmove(machine& m, arguments args, reply result) {
  auto from_left = choice(args[3], "left", "right");
  move_element(m, args, from_left, choice(args[4], "left", "right"), result);
}

void rpoplpush(machine& m, arguments args, reply result) {
  move_element(m, args, false, true, result);
}

// -- blocking forms -----------------------------------------------------------

std::optional<wait_condition> waits_to_pop(arguments args) {
  return wait_condition{args.subspan(1, args.size() - 2), list_type, timeout_in(args.back())};
}

template <bool IsLeft>
void blocking_pop(machine& m, arguments args, reply result) {
  pop_first_list(m, waits_to_pop(args)->keys, IsLeft, single_element, result);
}

std::optional<wait_condition> waits_to_pop_many(arguments args) {
  return wait_condition{multiple_pop{args.subspan(2), "left", "right"}.keys, list_type, timeout_in(args[1])};
}

void blmpop(machine& m, arguments args, reply result) {
  waits_to_pop_many(args);
  lmpop(m, args.subspan(1), result);
}

std::optional<wait_condition> waits_to_move(arguments args) {
  for (auto side : args.subspan(3, args.size() - 4))
    choice(side, "left", "right");
  return wait_condition{args.subspan(1, 1), list_type, timeout_in(args.back())};
}

template <auto Move>
void blocking_move(machine& m, arguments args, reply result) {
  waits_to_move(args);
  Move(m, args, result);
}

// -- receipts before version 4: only for BLPOP and BRPOP, and only for keys that match a pattern

void write_receipt(const machine& m, const receipt& held, reply result) {
  m.budget().spend_on_reply(4, held.key.size() + held.elements.size());
  array_writer out{result, 2};
  array_writer{out.next(), 2}.field(held.key).bulk(held.elements);
  out.next().integer(checksum_of(m, held));
}

void gateway_pop(machine& m, arguments args, reply result) {
  if (m.has_safe_defaults())
    return pop_with_receipt(m, args, result);
  const receipt_table::id name{m.session(), count_in(args[1])};
  auto is_left = choice(args[2], "blpop", "brpop");
  auto key = first_present(m, waits_to_pop(args.subspan(2))->keys, list_type);
  if (!key)
    return result.no_array();
  collection list{m, *key, list_type};
  if (!m.receipts().covers(*key, m.budget()))
    return pop_elements(m, list, is_left, single_element, array_writer{result, 2}.field(*key));
  if (!m.receipts().has_space_for(name.session))
    refuse_receipt();
  auto rank = is_left ? 0 : list->size() - 1;
  const receipt popped{m.selected(), is_left, *key, (*list)[rank].value};
  write_receipt(m, popped, result);
  m.receipts().add(name, popped, m.data().removed().trees);
  list.erase(rank, rank + 1);
  list.finish(is_left ? "lpop" : "rpop");
}

void gateway_recover(machine& m, arguments args, reply result) {
  if (m.has_safe_defaults())
    return recover_pop(m, args, result);
  if (auto held = m.receipts().find({m.session(), count_in(args[1])}))
    return write_receipt(m, *held, result);
  auto keys = waits_to_pop(args.subspan(2))->keys;
  if (!std::ranges::all_of(keys, [&](auto key) { return m.receipts().covers(key, m.budget()); }))
    refuse("ERR a key has no receipts");
  gateway_pop(m, args, result);
}

} // namespace

std::span<const command> list_commands() {
  using namespace row;
  static constexpr command table[] = {
    reads("llen", 2, llen),
    reads("lindex", 3, lindex),
    reads("lrange", 4, lrange),
    pausing(reads("lpos", -3, lpos)),
    adds("lpush", -3, push<true, false>),
    adds("rpush", -3, push<false, false>),
    adds("lpushx", -3, push<true, true>),
    adds("rpushx", -3, push<false, true>),
    pausing(adds("linsert", 5, linsert)),
    adds("lset", 4, lset),
    writes("ltrim", 4, ltrim),
    pausing(writes("lrem", 4, lrem)),
    writes("lpop", -2, pop<true>),
    writes("rpop", -2, pop<false>),
    writes("lmpop", -4, lmpop, no_keys),
    adds("lmove", 5, lmove, {1, 2}),
    adds("rpoplpush", 3, rpoplpush, {1, 2}),
    blocking(writes("blpop", -3, blocking_pop<true>, {1, -2}), waits_to_pop),
    blocking(writes("brpop", -3, blocking_pop<false>, {1, -2}), waits_to_pop),
    blocking(writes("blmpop", -5, blmpop, no_keys), waits_to_pop_many),
    blocking(adds("blmove", 6, blocking_move<lmove>, {1, 2}), waits_to_move),
    blocking(adds("brpoplpush", 4, blocking_move<rpoplpush>, {1, 2}), waits_to_move),
    writes(for_gateways::pop, -5, gateway_pop, no_keys),
    writes(for_gateways::recover, -5, gateway_recover, no_keys),
    writes(for_gateways::settle, -3, settle_receipts, no_keys),
  };
  return table;
}

} // namespace synod::redis
