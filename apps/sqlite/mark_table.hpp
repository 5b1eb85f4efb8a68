// Synod's own table, which has the mark of the last commit.
#pragma once

#include "synod/apps/sqlite/connection.hpp"

namespace synod::sqlite {

/// Returns the mark, or an empty string if there is none.
std::string stored_mark(const connection& in);
/// Replaces the mark, and creates the table if necessary. Requires an open transaction. Always changes pages, but
/// leaves the rows that both marks have, because most of a large mark consists of unchanged notifications.
void store_mark(const connection& in, std::string_view mark);
/// Returns whether the schema has any entry other than that table.
bool has_user_schema(const connection& in);

} // namespace synod::sqlite
