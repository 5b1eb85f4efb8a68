#include "synod/actors/sqlite/tables.hpp"

#include "synod/actors/role/command_table.hpp"
#include "synod/actors/sqlite/rules.hpp"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>

namespace synod::sqlite {

namespace {

// These use PRAGMA, because a user's table could hide the functions of the same names.

struct column {
  std::string name;
  bool is_generated;
};

std::vector<column> columns_of(const connection& in, const std::string& table) {
  std::vector<column> all;
  for (auto& row : in.rows<std::vector<value>>("PRAGMA main.table_xinfo(" + quote(table) + ")"))
    all.push_back({std::get<std::string>(row.at(1)), std::get<int64_t>(row.at(6)) != 0});
  return all;
}

/// Returns the terms of the primary key, or none unless the table is WITHOUT ROWID.
std::vector<std::string> key_without_rowid(const connection& in, const std::string& table) {
  std::vector<std::string> terms;
  for (auto& row : in.rows<std::vector<value>>("PRAGMA main.index_xinfo(" + quote(table) + ")"))
    if (std::get<int64_t>(row.at(5)) != 0)
      terms.push_back(fmt::format("{} COLLATE {} {}", quote(std::get<std::string>(row.at(2))),
                                  quote(std::get<std::string>(row.at(4))), std::get<int64_t>(row.at(3)) != 0 ? "DESC" : "ASC"));
  return terms;
}

std::string name_of_rowid(const std::vector<column>& columns) {
  for (std::string name : {"rowid", "_rowid_", "oid"})
    if (std::ranges::none_of(columns, [&](auto& own) { return lower_case(own.name) == name; }))
      return name;
  throw sql_error{"the statement is refused: the columns rowid, _rowid_ and oid together would hide the rowid", SQLITE_AUTH};
}

bool is_strict(const connection& in, const std::string& table) {
  auto found = in.rows<std::vector<value>>("PRAGMA main.table_list(" + quote(table) + ")");
  return std::get<int64_t>(found.at(0).at(5)) != 0;
}

} // namespace

table_copy copy_of(const connection& from, const std::string& table) {
  auto columns = columns_of(from, table);
  auto order = key_without_rowid(from, table);
  std::vector<std::string> names;
  if (order.empty())
    order = names = {name_of_rowid(columns)};
  for (auto& own : columns)
    if (!own.is_generated)
      names.push_back(quote(own.name));
  return {fmt::format("SELECT {} FROM main.{} ORDER BY {}", fmt::join(names, ","), quote(table), fmt::join(order, ",")),
          fmt::format("INSERT INTO main.{}({}) VALUES({})", quote(table), fmt::join(names, ","),
                      fmt::join(std::vector<char>(names.size(), '?'), ","))};
}

void check_copy(const connection& in, const std::string& table, bool is_altered) {
  auto columns = columns_of(in, table);
  if (columns.empty())
    return;
  in.prepare(copy_of(in, table).select);
  if (!is_altered)
    return;
  auto& last = columns.back();
  if (last.is_generated) // A restore computes it for each row.
    in.execute(fmt::format("SELECT count({}) FROM main.{}", quote(last.name), quote(table)));
  if (!is_strict(in, table))
    return;
  auto type = in.rows<std::vector<value>>("PRAGMA main.table_xinfo(" + quote(table) + ")").back().at(2);
  auto wanted = lower_case(std::get<std::string>(type));
  auto wrong = fmt::format("SELECT 1 FROM main.{} WHERE typeof({}) NOT IN ('null', ?) LIMIT 1", quote(table), quote(last.name));
  if (wanted != "any" && !in.rows<int64_t>(wrong, wanted == "int" ? "integer" : wanted).empty())
    throw sql_error{"the existing rows would have the wrong type in column " + last.name, SQLITE_CONSTRAINT};
}

void protect_counters(const connection& in) {
  auto unprotected =
    in.rows<std::string>("SELECT name FROM main.sqlite_schema WHERE type = 'table' AND sql LIKE '%autoincrement%' "
                         "AND name NOT IN (SELECT tbl_name FROM temp.sqlite_schema)");
  for (auto& table : unprotected) {
    uint64_t number = 0;
    sqlite3_randomness(sizeof number, &number); // A trigger keeps its name when its table is renamed.
    in.execute(fmt::format("CREATE TEMP TRIGGER {}_{:x} BEFORE INSERT ON main.{} WHEN 0 BEGIN SELECT RAISE(ABORT, ''); END",
                           reserved_prefix, number, quote(table)));
  }
}

} // namespace synod::sqlite
