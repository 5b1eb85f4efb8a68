// SORT and SORT_RO.
#include "synod/apps/library/trees/tree_builder.hpp"
#include "synod/apps/store/collections/members.hpp"
#include "synod/apps/store/commands/parsing.hpp"
#include "synod/apps/store/commands/replies.hpp"
#include "synod/apps/store/commands/table.hpp"
#include "synod/apps/store/state/collection.hpp"

#include <algorithm>
#include <bit>
#include <deque>

namespace synod::redis {

namespace {

/// The text of a key or field, or `nullopt` if it is absent.
using found_text = std::optional<std::string_view>;

struct sort_options {
  bool is_descending = false;
  bool is_alphabetical = false;
  bool keeps_order = false; // BY has a pattern without a star
  int64_t offset = 0;
  int64_t count = -1; // negative: all
  found_text by, destination;
  std::vector<std::string_view> outputs; // the patterns of GET

  sort_options(arguments words, bool may_store) {
    auto take = [&] { return std::exchange(words, words.subspan(1)).front(); };
    while (!words.empty())
      if (auto word = take(); is(word, "asc") || is(word, "desc")) {
        is_descending = is(word, "desc");
      } else if (is(word, "alpha")) {
        is_alphabetical = true;
      } else if (is(word, "limit") && words.size() >= 2) {
        offset = std::max<int64_t>(0, integer_in(take()));
        count = integer_in(take());
      } else if (is(word, "store") && may_store && !words.empty()) {
        destination = take();
      } else if (is(word, "by") && !words.empty()) {
        by = take();
        keeps_order |= by->find('*') == by->npos;
      } else if (is(word, "get") && !words.empty()) {
        outputs.push_back(take());
      } else {
        refuse(errors::syntax);
      }
    if (outputs.empty())
      outputs.push_back("#");
  }

  rank_range ranks(size_t size) const {
    auto first = std::min(static_cast<size_t>(offset), size);
    return {first, first + std::min(static_cast<size_t>(count), size - first)};
  }
};

/// "#" is the element itself. Otherwise the element replaces the first star, which gives a string's key or "KEY->FIELD".
found_text look_up_pattern(const machine& m, std::string_view pattern, std::string_view element) {
  if (pattern == "#")
    return element;
  m.budget().spend(1, cost::argument + (pattern.size() + element.size()) * cost::byte);
  auto star = pattern.find('*');
  if (star == pattern.npos)
    return std::nullopt;
  auto suffix = pattern.substr(star + 1);
  auto arrow = suffix.find("->");
  auto field = arrow == suffix.npos ? std::string_view{} : suffix.substr(arrow + 2);
  auto* stored =
    m.data().find(std::string{pattern.substr(0, star)}.append(element).append(field.empty() ? suffix : suffix.substr(0, arrow)));
  if (!stored || stored->type() != (field.empty() ? value_type::string : value_type::hash))
    return std::nullopt;
  return field.empty() ? stored->value() : stored->items().find(member_key(field)).value;
}

/// Unlike a score, a weight may be empty, or may start with white space.
double weight_in(const machine& m, std::string_view text) {
  m.budget().spend(text.size(), 2 * cost::pattern_byte);
  text = text.substr(0, text.find('\0'));
  if (text.empty())
    return 0;
  return score_in(text.substr(std::min(text.find_first_not_of(" \t\n\v\f\r"), text.size())),
                  "ERR One or more scores can't be converted into double");
}

size_t element_count(const entry& source) {
  return source.type() == value_type::sorted_set ? sorted_set{source.items()}.size() : source.items().size();
}

/// Returns a range of the collection, in its own order.
std::vector<std::string_view> elements_of(const machine& m, const entry& source, rank_range ranks) {
  m.budget().hold(ranks.size() * cost::listed_element_bytes);
  std::vector<std::string_view> all;
  all.reserve(ranks.size());
  auto skipped = source.items().size() - element_count(source); // the index of a sorted set
  for (auto stored : source.items().range(skipped + ranks.first, skipped + ranks.last)) {
    m.budget().spend(1, cost::step);
    all.push_back(source.type() == value_type::list  ? stored.value
                  : source.type() == value_type::set ? member_in(stored.key)
                                                     : sorted_set::ordered(stored).member);
  }
  return all;
}

/// The order is total and compares bytes, so it depends neither on the algorithm nor on a locale.
void sort_elements(const machine& m, std::vector<std::string_view>& elements, const sort_options& options) {
  std::vector<std::tuple<double, found_text, std::string_view>> weighted;
  weighted.reserve(elements.size());
  auto comparisons = static_cast<uint64_t>(std::bit_width(elements.size())); // of each element
  for (auto element : elements) {
    auto weight = options.by ? look_up_pattern(m, *options.by, element) : element;
    m.budget().prepay(comparisons, cost::step + (element.size() + weight.value_or("").size()) * cost::byte / 4);
    m.budget().advance(cost::step);
    if (options.is_alphabetical)
      weighted.emplace_back(0, weight, element);
    else
      weighted.emplace_back(weight_in(m, weight.value_or("")), std::nullopt, element);
  }
  std::ranges::sort(weighted, [&](auto& a, auto& b) {
    m.budget().advance(cost::step + (std::get<1>(a).value_or("").size() + std::get<2>(a).size()) * cost::byte / 16);
    return a < b;
  });
  std::ranges::transform(weighted, elements.begin(), [](auto& one) { return std::get<2>(one); });
}

/// Returns the elements that remain after LIMIT, in the requested order.
std::vector<std::string_view> selected_elements(const machine& m, const entry& source, sort_options options) {
  if (options.keeps_order && source.type() == value_type::set) { // A set has no order that Redis could reproduce.
    options.keeps_order = false;
    options.is_alphabetical = true;
    options.by.reset();
  }
  auto size = element_count(source);
  auto ranks = options.ranks(size);
  if (options.is_descending)
    ranks = {size - ranks.last, size - ranks.first};
  auto elements = elements_of(m, source, options.keeps_order ? ranks : rank_range{0, size});
  if (!options.keeps_order) {
    sort_elements(m, elements, options);
    elements.resize(ranks.last);
    elements.erase(elements.begin(), elements.begin() + static_cast<ptrdiff_t>(ranks.first));
  }
  if (options.is_descending)
    std::ranges::reverse(elements);
  return elements;
}

/// Returns the result of the command, and pays for returning or storing it.
std::deque<found_text> sorted_outputs(const machine& m, std::string_view key, const sort_options& options) {
  auto* source = m.data().find(key);
  if (!source)
    return {};
  if (auto type = source->type(); type != value_type::list && type != value_type::set && type != value_type::sorted_set)
    refuse(errors::wrong_type);
  std::deque<found_text> outputs;
  for (auto element : selected_elements(m, *source, options))
    for (auto pattern : options.outputs) {
      auto bytes = outputs.emplace_back(look_up_pattern(m, pattern, element)).value_or("").size();
      m.budget().hold(cost::listed_element_bytes + bytes);
      if (options.destination)
        m.budget().spend(1, cost::search / 4 + bytes * cost::byte);
      else
        m.budget().spend_on_reply(1, bytes);
    }
  return outputs;
}

void write_outputs(const std::deque<found_text>& outputs, reply result) {
  array_writer out{result, outputs.size()};
  for (auto& text : outputs) {
    if (text)
      out.next().bulk(*text);
    else
      out.next().nil();
  }
}

void sort_read_only(const machine& m, arguments args, reply result) {
  write_outputs(sorted_outputs(m, args[1], {args.subspan(2), false}), result);
}

void sort_and_store(machine& m, arguments args, reply result) {
  const sort_options options{args.subspan(2), true};
  auto outputs = sorted_outputs(m, args[1], options);
  if (!options.destination)
    return write_outputs(outputs, result);
  trees::tree_builder list;
  for (auto& text : outputs) {
    list.push_back({{}, text.value_or("")});
    m.budget().advance(cost::step + text.value_or("").size() * cost::byte);
  }
  store_collection(m, *options.destination, value_type::list, list.finish(), "sortstore");
  write_count(outputs.size(), result);
}

} // namespace

std::span<const command> sorting_commands() {
  using namespace row;
  static constexpr command table[] = {pausing(adds("sort", -2, sort_and_store)), pausing(reads("sort_ro", -2, sort_read_only))};
  return table;
}

} // namespace synod::redis
