// Adapts the output of `sqlite3 FILE .dump` to this version and build of SQLite.
#pragma once

#include <string>
#include <string_view>

namespace synod::sqlite {

/// Returns the script with plain literals for the values that only a later SQLite reads, or none at all. Dumps have
/// `unistr('a\u000ab')` from 3.50 on, and `Inf` in 3.53. Changes only whole values of `INSERT … VALUES`.
/// Keeps `unistr` if `keeps_unistr`, because the program has a function of that name.
std::string with_plain_values(std::string_view script, bool keeps_unistr);

/// Returns the table of an INSERT or DELETE at the start of `sql`, in lower case, or an empty text for another statement.
std::string table_filled_by(std::string_view sql);

/// Returns whether `sql` starts with a statement by which a dump of SQLite 3.53 prepares to fill `sqlite_sequence`.
bool prepares_sequences(std::string_view sql);

} // namespace synod::sqlite
