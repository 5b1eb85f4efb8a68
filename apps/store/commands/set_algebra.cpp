// Intersections, unions and differences of sets.
#include "synod/apps/library/trees/tree_builder.hpp"
#include "synod/apps/store/collections/members.hpp"
#include "synod/apps/store/commands/parsing.hpp"
#include "synod/apps/store/commands/replies.hpp"
#include "synod/apps/store/commands/table.hpp"
#include "synod/apps/store/state/collection.hpp"

#include <algorithm>

namespace synod::redis {

namespace {

using set_list = std::vector<const tree*>;
/// The keys of items, in ascending order.
using key_list = std::vector<std::string_view>;

set_list sets_at(const machine& m, arguments keys) {
  set_list sets;
  for (auto key : keys)
    sets.push_back(&m.items(key, value_type::set));
  return sets;
}

/// Returns the keys of the first set that are in all other sets, or in none of them. Stops at `limit`, unless that is 0.
key_list filter_first_set(const machine& m, const set_list& sets, bool is_in_others, size_t limit = 0) {
  key_list kept;
  for (auto element : sets[0]->all()) {
    m.budget().spend(1, cost::step);
    auto passes = [&](const tree* other) {
      m.budget().spend(1, cost::search + element.key.size() * cost::byte);
      return other->find(element.key).value.has_value() == is_in_others;
    };
    if (std::all_of(sets.begin() + 1, sets.end(), passes)) {
      m.budget().hold(cost::listed_element_bytes);
      kept.push_back(element.key);
    }
    if (limit != 0 && kept.size() == limit)
      break;
  }
  return kept;
}

key_list intersect_up_to(const machine& m, arguments keys, size_t limit) {
  auto sets = sets_at(m, keys);
  std::stable_sort(sets.begin(), sets.end(), [](auto* a, auto* b) { return a->size() < b->size(); });
  return filter_first_set(m, sets, true, limit);
}

key_list intersect_sets(const machine& m, arguments keys) {
  return intersect_up_to(m, keys, 0);
}

key_list subtract_sets(const machine& m, arguments keys) {
  return filter_first_set(m, sets_at(m, keys), false);
}

key_list unite_sets(const machine& m, arguments keys) {
  auto sets = sets_at(m, keys);
  auto& budget = m.budget();
  size_t count = 0;
  for (auto* set : sets) {
    budget.prepay(set->size() * cost::search / 2 + set->bytes() * cost::byte, 1);
    count += set->size();
  }
  budget.hold(count * cost::listed_element_bytes);
  key_list all;
  all.reserve(count);
  for (auto* set : sets)
    for (auto element : set->all()) {
      all.push_back(element.key);
      budget.advance(cost::step);
    }
  auto compare = [&](auto a, auto b) {
    budget.advance_by_comparison(a, b);
    return a.compare(b);
  };
  // Merging is fast, because each set is in order.
  std::stable_sort(all.begin(), all.end(), [&](auto a, auto b) { return compare(a, b) < 0; });
  all.erase(std::unique(all.begin(), all.end(), [&](auto a, auto b) { return compare(a, b) == 0; }), all.end());
  return all;
}

template <auto Combine>
void read_combined_sets(const machine& m, arguments args, reply result) {
  auto members = Combine(m, args.subspan(1));
  std::transform(members.begin(), members.end(), members.begin(), member_in);
  write_texts(m, members, result, shape::SET);
}

template <auto Combine>
void store_combined_sets(machine& m, arguments args, reply result) {
  auto keys = Combine(m, args.subspan(2));
  auto price = [](auto key) { return cost::search / 4 + key.size() * cost::byte; };
  for (auto key : keys) {
    m.budget().prepay(1, price(key));
    m.budget().hold(key.size() + tree::item_overhead_bytes);
  }
  trees::tree_builder combined;
  for (auto key : keys) {
    combined.push_back({key, {}});
    m.budget().advance(price(key));
  }
  store_collection(m, args[1], value_type::set, combined.finish(), lower_case(args[0]));
  write_count(keys.size(), result);
}

void sintercard(const machine& m, arguments args, reply result) {
  auto key_count = count_in(args[1], 1, "ERR numkeys should be greater than 0");
  if (key_count > args.size() - 2)
    refuse("ERR Number of keys can't be greater than number of args");
  size_t limit = 0;
  for (auto options = args.subspan(2 + key_count); !options.empty(); options = options.subspan(2)) {
    if (options.size() < 2 || !is(options[0], "limit"))
      refuse(errors::syntax);
    limit = count_in(options[1], 0, "ERR LIMIT can't be negative");
  }
  write_count(intersect_up_to(m, args.subspan(2, key_count), limit).size(), result);
}

} // namespace

std::span<const command> set_algebra_commands() {
  using namespace row;
  static constexpr command table[] = {
    pausing(reads("sinter", -2, read_combined_sets<intersect_sets>, {1, -1})),
    pausing(reads("sunion", -2, read_combined_sets<unite_sets>, {1, -1})),
    pausing(reads("sdiff", -2, read_combined_sets<subtract_sets>, {1, -1})),
    pausing(reads("sintercard", -3, sintercard, no_keys)),
    pausing(adds("sinterstore", -3, store_combined_sets<intersect_sets>, {1, -1})),
    pausing(adds("sunionstore", -3, store_combined_sets<unite_sets>, {1, -1})),
    pausing(adds("sdiffstore", -3, store_combined_sets<subtract_sets>, {1, -1})),
  };
  return table;
}

} // namespace synod::redis
