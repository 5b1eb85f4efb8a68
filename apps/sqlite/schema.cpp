#include "synod/apps/sqlite/schema.hpp"

#include "synod/actors/role/machine/command_table.hpp"
#include "synod/apps/sqlite/tables.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod::sqlite {

namespace {

/// For each table, the tables that a change of its rows may change.
using effects = std::map<std::string, std::vector<std::string>>;

/// Includes only foreign keys with an action.
effects effects_of_foreign_keys(const connection& in) {
  effects all;
  for (auto& child : child_tables(in)) {
    const tokens sql{child.sql};
    token parent;
    for (size_t i = 0; i < sql.size(); ++i)
      if (sql[i].is("references"))
        parent = sql[i + 1];
      else if (sql[i].is_any({"delete", "update"}) && sql[i + 1].is_any({"cascade", "set"}))
        all[parent.name()].push_back(child.name);
  }
  return all;
}

void add_effects_of_triggers(const connection& in, effects& to) {
  for (auto& trigger : entries_where(in, "type = 'trigger'")) {
    const tokens sql{trigger.sql};
    for (size_t i = 1; i < sql.size(); ++i)
      if (sql[i].is_any({"update", "into"}) || (sql[i - 1].is("delete") && sql[i].is("from")))
        to[trigger.table].push_back(sql[sql[i + 1].is("or") ? i + 3 : i + 1].name());
  }
}

/// REPLACE fires no trigger of the table itself, so the search starts with its foreign keys.
bool may_change_itself(const connection& in, const std::string& table) {
  auto all = effects_of_foreign_keys(in);
  auto reached = all[table];
  add_effects_of_triggers(in, all);
  for (size_t i = 0; i < reached.size(); ++i)
    if (auto next = all.extract(reached[i]))
      reached.insert(reached.end(), next.mapped().begin(), next.mapped().end());
  return std::ranges::contains(reached, table);
}

std::vector<schema_entry> search_tables(const connection& in) {
  return entries_where(in, "type = 'table' AND rootpage = 0");
}

bool has_replace(const tokens& sql) {
  return sql.has({"replace", "into"}) || sql.has({"update", "or", "replace"}) || sql.has({"on", "conflict", "replace"});
}

/// Each name in a view counts as a use, so the lengths are upper bounds.
class view_chains {
public:
  explicit view_chains(const connection& in) {
    for (auto& entry : entries_where(in, "type = 'view'"))
      views_[entry.name].sql += entry.sql + "\n"; // A temporary view may have the name of a permanent one.
  }

  void check() {
    for (auto& [name, first] : views_)
      length_of(first, 0);
  }

private:
  struct view {
    std::string sql;
    size_t length = 0; // 0 if it is not known
  };

  size_t length_of(view& measured, size_t above) {
    if (measured.length == 0 && above <= max_chain_length) {
      const tokens sql{measured.sql};
      auto own = static_cast<size_t>(std::ranges::count_if(sql, [](token one) { return one.is_any({"select", "values"}); }));
      measured.length = own;
      for (auto one : sql)
        if (auto used = views_.find(one.name()); used != views_.end() && &used->second != &measured)
          measured.length = std::max<size_t>({measured.length, own + length_of(used->second, above + own)});
    }
    if (above + measured.length > max_chain_length)
      throw_refusal("a chain of views would have more than 1000 SELECTs, which could overflow the stack");
    return measured.length;
  }

  std::map<std::string, view> views_;
};

} // namespace

std::vector<schema_entry> entries_where(const connection& in, const std::string& condition) {
  auto all = in.rows<schema_entry>(fmt::format(
    "SELECT type, name, tbl_name, sql FROM (SELECT * FROM main.sqlite_schema UNION ALL SELECT * FROM temp.sqlite_schema) "
    "WHERE sql IS NOT NULL AND ({}) ORDER BY name, sql",
    condition));
  for (auto& entry : all)
    for (auto* name : {&entry.name, &entry.table})
      *name = lower_case(*name);
  return all;
}

std::vector<schema_entry> child_tables(const connection& in) {
  return entries_where(in, "type = 'table' AND sql LIKE '%references%'");
}

bool is_parent(const connection& in, const std::string& table) {
  auto name = lower_case(table);
  auto refers = [&](token first, token second) { return first.is("references") && second.name() == name; };
  return std::ranges::any_of(child_tables(in), [&](auto& child) {
    const tokens sql{child.sql};
    return child.name != name && std::ranges::adjacent_find(sql, refers) != sql.end();
  });
}

std::optional<std::string> commanded_search_table(const connection& in, const tokens& sql, bool only_options) {
  for (size_t i = 0; i < sql.size(); ++i)
    if (sql[i].is("into")) {
      auto table = sql[i + 2].is(".") ? i + 3 : i + 1;
      auto columns = sql.group_at(sql[table + 1].is("as") ? table + 3 : table + 1);
      auto has = [&](const std::string& name) { return std::ranges::contains(columns, name, &token::name); };
      auto name = sql[table].name();
      if (has(name) && (has("rank") || (columns.size() == 1 && !only_options))
          && std::ranges::contains(search_tables(in), name, &schema_entry::name))
        return name;
    }
  return std::nullopt;
}

void load_search_options(const connection& in, const std::string& table) try {
  in.execute("SELECT 1 FROM main." + quote(table) + "('\"\"')");
} catch (const native_error& error) { // The command may be a repair.
  if (error.code != SQLITE_CORRUPT_VTAB && !error.is_deterministic())
    throw;
}

void check_search_tables(const connection& in) {
  std::set<std::string> shadow_tables;
  for (auto& search : search_tables(in)) {
    if (std::ranges::any_of(tokens{search.sql}, [](token one) { return is_schema_table(one.name()); }))
      throw_refusal("FTS5 must not read sqlite_schema, whose rowids differ between replicas");
    for (auto* suffix : {"_data", "_idx", "_content", "_docsize", "_config"})
      shadow_tables.insert(search.name + suffix);
  }
  for (auto& entry : entries_where(in, "type IN ('trigger', 'index')"))
    if (shadow_tables.contains(entry.table) || commanded_search_table(in, tokens{entry.sql}, true))
      throw_refusal(
        fmt::format("the {} {} would belong to a shadow table of FTS5, or set an option of FTS5", entry.type, entry.name));
}

bool may_read_search_table(const connection& in, const tokens& sql, const rules::findings& found) {
  if (sql.has({"using"}) || sql.has({"natural"})) // The authorizer misses a table whose columns only such a join reads.
    return true;
  return std::ranges::any_of(search_tables(in), [&](auto& table) { return found.read_tables.contains(table.name); });
}

void check_view_chains(const connection& in) {
  view_chains{in}.check();
}

replace_check::replace_check(const connection& in) : in_{in} {
  for (auto& entry : entries_where(in, "sql LIKE '%replace%'"))
    if (has_replace(tokens{entry.sql}))
      (entry.type == "table" ? replacing_tables_ : replacing_triggers_).insert(entry.name);
}

void replace_check::check(std::string_view text, const rules::findings& found) const {
  const tokens sql{text};
  auto is_inherited =
    has_replace(sql) || std::ranges::any_of(found.triggers, [this](auto& name) { return replacing_triggers_.contains(name); });
  // Upserts and foreign keys update too, but never replace.
  auto is_update = sql.has({"update"}) && !sql.has({"into"});
  for (auto& [table, column, is_in_trigger] : found.updates) {
    auto may_replace = replacing_tables_.contains(table) || (is_in_trigger ? is_inherited : is_update && has_replace(sql));
    if (!may_replace || !(is_in_trigger || is_update))
      continue;
    if (!changes_itself_.contains(table))
      changes_itself_[table] = may_change_itself(in_, table);
    if (changes_itself_[table] && may_be_unique(in_, table, column))
      throw_refusal(fmt::format("an UPDATE of {0}.{1} may replace a row whose foreign keys change {0} again, which can damage an "
                                "index of SQLite; use an upsert, or delete the row first",
                                table, column));
  }
}

} // namespace synod::sqlite
