// The options of a replicated SQLite database, with the user's SQL functions.
#pragma once

#include "synod/apps/library/machine.hpp"
#include "synod/apps/sqlite/values.hpp"

namespace synod::sqlite {

/// A scalar SQL function. Its result must depend only on its arguments, and must never change, because indexes may store it.
///
///     {"initial", [](std::string name) { return name.substr(0, 1); }}
///
/// Parameters and the result have the types of columns. The result is NULL without a call if a parameter cannot hold a NULL
/// argument. The statement passes an exception on. The function must not use the database.
struct function {
  /// The function exists from version `first` of the state machine on, which `machine::version` must declare.
  template <class Callable>
  function(std::string sql_name, Callable callable, since first = {}) : name{std::move(sql_name)}, version{first.version} {
    adapt(std::function{std::move(callable)});
  }

  /// \cond
  std::string name;
  uint16_t version;
  int parameters = 0;
  std::function<value(internal::row_view arguments)> call;
  /// \endcond

private:
  template <class Result, class... Ts>
  void adapt(std::function<Result(Ts...)> typed) {
    parameters = sizeof...(Ts);
    call = [typed = std::move(typed)](internal::row_view arguments) {
      if ([[maybe_unused]] auto next = arguments.begin();
          ((next++->index() == 0 && !internal::holds_null<std::decay_t<Ts>>) || ...))
        return value{};
      auto values = internal::read_row<std::tuple<std::decay_t<Ts>...>>(arguments);
      return internal::read_value<value>(internal::view_of(std::apply(typed, std::move(values))), 0);
    };
  }
};

/// An order of texts, for `COLLATE name`. It must be a total order, and must never change.
struct collation {
  std::string name;
  /// Returns a negative number, 0 or a positive number, like `strcmp`. Must not throw.
  std::function<int(std::string_view first, std::string_view second)> compare;
  since first{}; ///< as for a `function`
};

/// The cache and the times are limits of one replica. The others affect results, so a node is refused if they differ from those
/// of its peers or its data directory.
struct database_options {
  size_t cache_bytes = 32u << 20; ///< SQLite's page cache; the operating system caches the file too
  /// A `query` then fails. A longer one makes its node unready after 10 s, and a gateway then repeats it on one replica after
  /// another. Raise this only for C++ clients, which wait for `max_busy_time`.
  std::chrono::milliseconds max_query_time{8000};
  /// False suits an application that has never enforced its foreign keys. Only a restore from a backup can change it.
  bool foreign_keys = true;
  std::vector<function> functions{};
  std::vector<collation> collations{};
  /// From rules 2 on, a write fails when it has run for this time on all replicas. Keep it below
  /// `replica.command-time-limit`, and see `database::allow_time`.
  std::chrono::milliseconds max_write_time{8000};
  /// Returns the distance of `'localtime'` from UTC at a moment, from rules 2 on. Without it, local time is UTC. It must not
  /// throw, and must not use the host's database of time zones, which may differ between hosts.
  std::function<std::chrono::seconds(std::chrono::sys_seconds)> utc_offset{};
  /// To add `utc_offset` to a running cluster, name a new version of the state machine. Earlier versions keep UTC.
  since utc_offset_since{};
};

} // namespace synod::sqlite
