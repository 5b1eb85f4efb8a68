// Checks what FTS5 receives from a statement, and what it returns.
#pragma once

#include "synod/apps/sqlite/connection.hpp"

namespace synod::sqlite {

/// Returns the connection's interface of FTS5, or null if SQLite lacks FTS5 or `rules` have replaced the function `fts5`.
fts5_api* fts5_api_of(const connection& in);

/// Wraps the module `fts5` of a connection. A search text may come from any table or expression, and the authorizer reports
/// each use of the hidden column alike. So only the module's own calls show whether a search is harmful.
class search_guard {
public:
  /// SQLite 3.40 recurses for each NOT, and 100,000 overflow the stack. Later versions have a lower limit of their own.
  static constexpr size_t max_negations = 10'000;
  /// FTS5 needs quadratic time for the terms of a search, and `snippet` for the matches in a row. Nothing can interrupt either.
  static constexpr size_t max_terms = 30'000, max_snippet_matches = 30'000;

  enum class checks {
    none,
    crashes, ///< only `max_negations`
    all,     ///< also the other limits, and that only functions such as `bm25` get the value of the hidden column
  };

  /// `in` must have neither a transaction nor temporary tables. It must outlive this object, and must not be used afterwards.
  explicit search_guard(const connection& in);
  ~search_guard();
  search_guard(const search_guard&) = delete;
  search_guard& operator=(const search_guard&) = delete;

  /// Applies these checks from now on, and forgets the earlier statement.
  void start_statement(checks wanted);
  /// Returns why the statement must be undone, or an empty text. Call it between the statement's steps, or after its end.
  std::string_view refusal() const;

private:
  class wrapper;

  wrapper* module_ = nullptr; // owned by the connection; null without FTS5
};

} // namespace synod::sqlite
