// Bounds the memory of SQLite's JSON aggregates.
#pragma once

#include "synod/apps/sqlite/connection.hpp"
#include "synod/apps/sqlite/options.hpp"

#include <array>
#include <map>

namespace synod::sqlite {

/// Replaces `json_group_array`, `json_group_object` and their `jsonb_` forms by functions that fail as soon as their text exceeds
/// `max_value_bytes`. SQLite's own check that limit only at their end, so a missing join condition could fill the memory.
///
/// Versions of SQLite write some values differently, such as blobs and infinity. A second connection therefore writes those.
class json_aggregates {
public:
  /// Keeps the functions that `options` has replaced. `in` must not call the others after the end of this object.
  json_aggregates(const connection& in, const database_options& options);
  json_aggregates(const json_aggregates&) = delete;
  json_aggregates& operator=(const json_aggregates&) = delete;

private:
  struct aggregate {
    json_aggregates& owner;
    const char* name;
    bool is_object, is_binary;
  };
  struct members;

  static void add(sqlite3_context* call, int count, sqlite3_value** values) noexcept;
  static void remove_first(sqlite3_context* call, int count, sqlite3_value** values) noexcept;
  static void report(sqlite3_context* call) noexcept;
  static void finish(sqlite3_context* call) noexcept;

  void append_value(std::string& to, sqlite3_value* value);
  bool append_label(std::string& to, sqlite3_value* label);
  template <class Bind>
  std::string ask_sqlite(std::string_view sql, Bind bind);

  std::array<aggregate, 4> all_{{{*this, "json_group_array", false, false},
                                 {*this, "json_group_object", true, false},
                                 {*this, "jsonb_group_array", false, true},
                                 {*this, "jsonb_group_object", true, true}}};
  connection original_{":memory:", SQLITE_OPEN_READWRITE};
  std::map<std::string_view, statement> compiled_;
};

} // namespace synod::sqlite
