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
  std::string type; // in lower case
  bool is_generated;
};

constexpr const char* rowid_names[] = {"rowid", "_rowid_", "oid"};

bool has_column(const std::vector<column>& columns, std::string_view name) {
  return std::ranges::any_of(columns, [&](auto& own) { return lower_case(own.name) == name; });
}

std::vector<column> columns_of(const connection& in, const std::string& table) {
  std::vector<column> all;
  for (auto& row : in.rows<std::vector<value>>("PRAGMA main.table_xinfo(" + quote(table) + ")"))
    all.push_back(
      {std::get<std::string>(row.at(1)), lower_case(std::get<std::string>(row.at(2))), std::get<int64_t>(row.at(6)) != 0});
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
  for (auto* name : rowid_names)
    if (!has_column(columns, name))
      return name;
  throw_refusal("the columns rowid, _rowid_ and oid together would hide the rowid");
}

bool is_strict(const connection& in, const std::string& table) {
  auto found = in.rows<std::vector<value>>("PRAGMA main.table_list(" + quote(table) + ")");
  return std::get<int64_t>(found.at(0).at(5)) != 0;
}

/// Existing rows read a new column's default without the checks and conversions of an INSERT, but a restore applies them.
void check_added_column(const connection& in, const std::string& table, const column& added) {
  if (added.is_generated) // A restore computes it for each row.
    in.execute(fmt::format("SELECT count({}) FROM main.{}", quote(added.name), quote(table)));
  auto has_row_with = [&](std::string_view condition) {
    auto sql = fmt::format("SELECT 1 FROM main.{} WHERE typeof({}) {} LIMIT 1", quote(table), quote(added.name), condition);
    return !in.rows<int64_t>(sql).empty();
  };
  auto has = [&](std::string_view part) { return added.type.find(part) != added.type.npos; };
  auto is_text = !has("int") && (has("char") || has("clob") || has("text")); // SQLite's rule for the affinity
  if (is_strict(in, table)
        ? added.type != "any" && has_row_with(fmt::format("NOT IN ('null', '{}')", has("int") ? "integer" : added.type))
        : is_text && has_row_with("IN ('integer', 'real')"))
    throw sql_error{"the existing rows would have the wrong type in column " + added.name, SQLITE_CONSTRAINT};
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
  if (has_column(columns, "true") || has_column(columns, "false"))
    throw_refusal("a column named true or false would change the meaning of earlier expressions");
  if (!is_altered)
    return;
  check_added_column(in, table, columns.back());
  if (std::ranges::any_of(rowid_names, [&](auto* name) { return has_column(columns, name); }))
    in.execute("REINDEX main." + quote(table)); // A partial index may have meant the rowid with that name.
}

void check_schema_texts(const connection& in) {
  // These treat a value that has just come from another JSON function differently than the same value when it is stored.
  constexpr const char* json_builders[] = {"array", "object", "quote", "set", "insert", "replace", "array_insert"};
  using entry = std::tuple<std::string, std::string, std::string>;
  for (auto& [type, name, sql] :
       in.rows<entry>("SELECT type, name, lower(sql) FROM main.sqlite_schema WHERE sql LIKE '%json%' OR sql LIKE '%subtype%'")) {
    if (lower_case(name) == "json_each" || lower_case(name) == "json_tree")
      throw_refusal("the name " + name + " would hide the function");
    if (type != "index" && (type != "table" || std::ranges::none_of(columns_of(in, name), &column::is_generated)))
      continue;
    auto is_unstable = has_word(sql, "subtype");
    for (std::string builder : json_builders)
      is_unstable |= has_word(sql, "json_" + builder) || has_word(sql, "jsonb_" + builder);
    if (is_unstable)
      throw_refusal("an index, or a table with generated columns, must not build JSON as " + name
                    + " does, because SQLite would later compute other values; extracting is allowed");
  }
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
