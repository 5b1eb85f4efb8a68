#include "synod/apps/sqlite/mark_table.hpp"

#include "synod/apps/sqlite/rules.hpp"

namespace synod::sqlite {

namespace {

constexpr size_t mark_part_bytes = 1u << 20;

std::string mark_table() {
  return std::string{reserved_prefix} + "_mark";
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
  in.execute("DELETE FROM " + mark_table());
  auto insert = in.prepare("INSERT INTO " + mark_table() + " VALUES(?)");
  for (auto rest = mark; !rest.empty(); rest.remove_prefix(std::min(rest.size(), mark_part_bytes))) {
    const value_view part = std::span{reinterpret_cast<const uint8_t*>(rest.data()), std::min(rest.size(), mark_part_bytes)};
    insert.run({&part, 1});
  }
}

bool has_user_schema(const connection& in) {
  return !in.rows<int64_t>("SELECT 1 FROM main.sqlite_schema WHERE name != ? LIMIT 1", mark_table()).empty();
}

} // namespace synod::sqlite
