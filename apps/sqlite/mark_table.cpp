#include "synod/apps/sqlite/mark_table.hpp"

#include "synod/apps/sqlite/rules.hpp"

#include <algorithm>
#include <unordered_map>

namespace synod::sqlite {

namespace {

std::string mark_table() {
  return std::string{reserved_prefix} + "_mark";
}

/// Splits a mark where its content has a pattern, so equal stretches of two marks get equal parts at any offset. A part fits
/// into a page.
std::vector<std::string_view> parts_of(std::string_view mark) {
  constexpr size_t min_bytes = 1024, max_bytes = 3900, window_bytes = 64;
  constexpr int pattern_bits = 10;
  constexpr uint64_t factor = 0x9e3779b97f4a7c15;
  std::vector<std::string_view> parts;
  for (; !mark.empty(); mark.remove_prefix(parts.back().size())) {
    auto size = min_bytes - window_bytes;
    for (uint64_t hash = 0; size < std::min(mark.size(), max_bytes) && (size < min_bytes || hash >> (64 - pattern_bits) != 0);
         ++size)
      hash = (hash << 1) + (static_cast<uint8_t>(mark[size]) + 1U) * factor; // Only the last `window_bytes` count.
    parts.push_back(mark.substr(0, size));
  }
  return parts;
}

/// Deletes the rows that the new mark cannot reuse. Returns the rowid of each part that is still stored, or else 0.
std::vector<int64_t> keep_equal_rows(const connection& in, const std::vector<std::string_view>& parts) {
  std::unordered_map<std::string_view, std::vector<size_t>> positions;
  for (size_t i = 1; i < parts.size(); ++i) // The first part is always written.
    positions[parts[i]].push_back(i);
  std::vector<int64_t> kept(parts.size()), unused;
  size_t next = 0;        // after the last kept part
  int64_t last_rowid = 0; // of that part
  auto stored = in.prepare("SELECT rowid, part FROM " + mark_table() + " ORDER BY rowid");
  while (auto row = stored.next()) {
    auto rowid = internal::read_value<int64_t>((*row)[0], 0);
    auto bytes = internal::expect<std::span<const uint8_t>>((*row)[1], 1, "a blob");
    auto equal = positions.find({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
    auto later = equal == positions.end() ? std::span<size_t>{}
                                          : std::span{std::ranges::lower_bound(equal->second, next), equal->second.end()};
    if (!later.empty() && std::cmp_less(later.front() - next, rowid - last_rowid)) { // The new parts before it need rowids.
      kept[later.front()] = last_rowid = rowid;
      next = later.front() + 1;
    } else {
      unused.push_back(rowid);
    }
  }
  stored.reset();
  auto erase = in.prepare("DELETE FROM " + mark_table() + " WHERE rowid = ?");
  for (auto rowid : unused)
    erase.run(internal::views_of(rowid));
  return kept;
}

} // namespace

std::string stored_mark(const connection& in) {
  std::string mark;
  if (!in.rows<int64_t>("SELECT 1 FROM main.sqlite_schema WHERE name = ?", mark_table()).empty())
    for (auto& part : in.rows<blob>("SELECT part FROM " + mark_table() + " ORDER BY rowid"))
      mark.append(part.begin(), part.end());
  return mark;
}

void store_mark(const connection& in, std::string_view mark) {
  in.check_transaction();
  in.execute("CREATE TABLE IF NOT EXISTS " + mark_table() + "(part BLOB)");
  constexpr int64_t max_distance = 1 << 16; // Gaps leave space for the parts of later marks.
  auto parts = parts_of(mark);
  auto rowids = keep_equal_rows(in, parts);
  auto insert = in.prepare("INSERT INTO " + mark_table() + "(rowid, part) VALUES(?, ?)");
  for (auto first = rowids.begin(); (first = std::find(first, rowids.end(), 0)) != rowids.end();) {
    auto end = std::find_if(first, rowids.end(), [](auto rowid) { return rowid != 0; });
    auto rowid = first == rowids.begin() ? 0 : first[-1];
    auto distance = end == rowids.end() ? max_distance : std::min(max_distance, (*end - rowid) / (end - first + 1));
    for (; first != end; ++first) {
      auto part = parts[static_cast<size_t>(first - rowids.begin())];
      rowid += distance;
      *first = rowid;
      const std::array<value_view, 2> values{rowid, std::span{reinterpret_cast<const uint8_t*>(part.data()), part.size()}};
      insert.run(values);
    }
  }
}

bool has_user_schema(const connection& in) {
  return !in.rows<int64_t>("SELECT 1 FROM main.sqlite_schema WHERE name != ? LIMIT 1", mark_table()).empty();
}

} // namespace synod::sqlite
