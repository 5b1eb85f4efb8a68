#include "synod/apps/store/state/receipt_table.hpp"

#include "synod/apps/store/protocol/packing.hpp"
#include "synod/apps/store/protocol/redis_text.hpp"

#include <ranges>

namespace synod::redis {

namespace {

// These keys precede every id.
constexpr std::string_view receipt_patterns_key{"\0", 1};
constexpr std::string_view orphan_deadline_key{"\0\0", 2};

constexpr uint64_t left_flag = 1, packed_flag = 2, sorted_flag = 4, no_job_flag = 8;

std::string receipt_key(receipt_table::id name) {
  packer key;
  key.bytes.reserve(sizeof name);
  return std::move(key.number(name.session).number(name.number).bytes);
}

receipt receipt_in(std::string_view value) {
  unpacker from{value};
  auto database = from.varint() % database_count;
  auto flags = from.varint();
  auto expires = (flags & packed_flag) != 0 ? static_cast<int64_t>(from.varint()) : 0;
  auto key = from.text();
  return {.database = database,
          .is_left = (flags & left_flag) != 0,
          .key = key,
          .elements = from.rest,
          .is_packed = (flags & packed_flag) != 0,
          .type = (flags & sorted_flag) != 0 ? value_type::sorted_set : value_type::list,
          .is_job = (flags & no_job_flag) == 0,
          .expires = expires};
}

bool matches_any(std::string_view patterns, std::string_view key, work_budget& budget) {
  for (auto rest = patterns; !rest.empty();) {
    auto pattern = rest.substr(0, rest.find(' '));
    rest.remove_prefix(std::min(rest.size(), pattern.size() + 1));
    auto unaffordable = budget.left() / cost::pattern_byte + 1, bytes_left = unaffordable;
    auto is_match = !pattern.empty() && matches(pattern, key, bytes_left);
    budget.spend(unaffordable - bytes_left + 1, cost::pattern_byte);
    if (is_match)
      return true;
  }
  return false;
}

/// Returns whether the text is a JSON object with the member `jid` or `delivery_tag`. Celery has its member in an inner object.
bool is_json_job(std::string_view text) {
  constexpr std::string_view spaces = " \t\r\n";
  auto is_next = [&](size_t from, char wanted) {
    auto at = text.find_first_not_of(spaces, from);
    return at != text.npos && text[at] == wanted;
  };
  if (!is_next(0, '{') || text[text.find_last_not_of(spaces)] != '}')
    return false;
  for (std::string_view name : {R"("jid")", R"("delivery_tag")"})
    for (auto at = text.find(name); at != text.npos; at = text.find(name, at + 1))
      if (text[at - 1] != '\\' && is_next(at + name.size(), ':'))
        return true;
  return false;
}

bool is_job_under(std::string_view patterns, const receipt& popped, work_budget& budget) {
  if (matches_any(patterns, popped.key, budget))
    return true;
  auto is_json_word = [](auto word) { return std::string_view{word} == "@json-jobs"; };
  if (popped.type != value_type::list || std::ranges::none_of(std::views::split(patterns, ' '), is_json_word))
    return false;
  budget.count(popped.elements.size() * cost::pattern_byte);
  for (unpacker from{popped.elements}; !from.rest.empty();)
    if (is_json_job(from.text()))
      return true;
  return false;
}

} // namespace

// -- patterns -----------------------------------------------------------------

std::optional<std::string_view> receipt_table::patterns() const {
  return items_.find(receipt_patterns_key).value;
}

void receipt_table::set_patterns(std::optional<std::string_view> all, tree_garbage& garbage) {
  if (all)
    items_.put({receipt_patterns_key, *all}, garbage);
  else
    erase_item(receipt_patterns_key, garbage);
}

bool receipt_table::covers(std::string_view key, work_budget& budget) const {
  return matches_any(patterns().value_or(""), key, budget);
}

bool receipt_table::recognizes_job(const receipt& popped, work_budget& budget) const {
  auto chosen = patterns();
  // Release 1.1 accepted "queue:*,celery*", which matches no queue. That mistake must not replace the default.
  auto uses_default = !chosen || has_unescaped_comma(*chosen);
  return (chosen && is_job_under(*chosen, popped, budget)) || (uses_default && is_job_under(default_patterns, popped, budget));
}

// -- receipts -----------------------------------------------------------------

size_t receipt_table::first_rank(uint64_t session) const {
  return items_.find(receipt_key({session, 0})).rank;
}

bool receipt_table::has_space_for(uint64_t session, size_t limit_bytes) const {
  auto first = first_rank(session), end = first_rank(session + 1);
  return end - first < max_count && items_.bytes(first, end) < limit_bytes;
}

void receipt_table::add(id name, const receipt& added, tree_garbage& garbage) {
  packer value;
  value.varint(added.database)
    .varint((added.is_left ? left_flag : 0) | (added.is_packed ? packed_flag : 0)
            | (added.type == value_type::sorted_set ? sorted_flag : 0) | (added.is_job ? 0 : no_job_flag));
  if (added.is_packed)
    value.varint(static_cast<uint64_t>(added.expires));
  value.text(added.key).raw(added.elements);
  items_.put({receipt_key(name), value.bytes}, garbage);
}

std::optional<receipt> receipt_table::find(id name) const {
  return items_.find(receipt_key(name)).value.transform(receipt_in);
}

std::optional<receipt_table::id> receipt_table::latest_of(uint64_t session) const {
  auto end = first_rank(session + 1);
  if (end <= first_rank(session))
    return std::nullopt;
  return id{session, unpacker{items_[end - 1].key.substr(sizeof session)}.number<uint64_t>()};
}

void receipt_table::erase(id name, tree_garbage& garbage) {
  erase_item(receipt_key(name), garbage);
}

void receipt_table::erase_item(std::string_view key, tree_garbage& garbage) {
  if (auto [rank, value] = items_.find(key); value)
    items_.erase(rank, rank + 1, garbage);
}

void receipt_table::erase_database(size_t database, tree_garbage& garbage) {
  for (auto first = first_rank(0), end = items_.size(); end > first; --end)
    if (receipt_in(items_[end - 1].value).database == database)
      items_.erase(end - 1, end, garbage);
}

// -- orphans ------------------------------------------------------------------

void receipt_table::add_orphan(uint64_t number, const receipt& added, int64_t now, tree_garbage& garbage) {
  if (!has_space_for(no_session))
    return;
  add({no_session, number}, added, garbage);
  items_.put({orphan_deadline_key, packer{}.number(now + orphan_lifetime_ms).bytes}, garbage);
}

std::optional<int64_t> receipt_table::next_deadline() const {
  return items_.find(orphan_deadline_key).value.transform([](auto packed) {
    return unpacker{packed}.template number<int64_t>();
  });
}

void receipt_table::expire_orphans(int64_t now, tree_garbage& garbage) {
  if (now < next_deadline().value_or(INT64_MAX))
    return;
  if (auto first = first_rank(no_session); first < items_.size())
    items_.erase(first, items_.size(), garbage);
  erase_item(orphan_deadline_key, garbage);
}

} // namespace synod::redis
