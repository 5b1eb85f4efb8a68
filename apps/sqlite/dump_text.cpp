#include "synod/apps/sqlite/dump_text.hpp"

#include "synod/apps/sqlite/tokens.hpp"

#include <algorithm>
#include <charconv>
#include <optional>

namespace synod::sqlite {

namespace {

/// Removes these tokens and returns true, if `sql` starts with them.
bool take_words(std::string_view& sql, std::initializer_list<std::string_view> words) {
  auto rest = sql;
  if (!std::ranges::all_of(words, [&](auto word) { return take_token(rest).is(word); }))
    return false;
  sql = rest;
  return true;
}

/// Decodes the quoted argument of `unistr`. Returns `nullopt` for an escape that no dump has: only backslashes and control
/// characters are escaped.
std::optional<std::string> without_escapes(std::string_view literal) {
  constexpr size_t escape_bytes = 6;
  std::string plain;
  for (auto at = literal.find('\\'); at != literal.npos; at = literal.find('\\')) {
    plain += literal.substr(0, at);
    auto escape = literal.substr(at, literal.substr(at).starts_with("\\\\") ? 2 : escape_bytes);
    unsigned code = 0;
    if (escape.size() == escape_bytes && escape[1] == 'u'
        && std::from_chars(escape.data() + 2, escape.data() + escape_bytes, code, 16).ptr == escape.data() + escape_bytes
        && code > 0 && code < ' ')
      plain += static_cast<char>(code);
    else if (escape == "\\\\")
      plain += '\\';
    else
      return std::nullopt;
    literal.remove_prefix(at + escape.size());
  }
  return plain += literal;
}

/// If `sql` starts with a whole value that needs a plain literal, removes that value and returns the literal.
std::optional<std::string> take_unusual_value(std::string_view& sql, bool keeps_unistr) {
  auto rest = sql;
  std::optional<std::string> plain;
  if (take_words(rest, {"inf"})) {
    plain = "9e999";
  } else if (take_words(rest, {"-", "inf"})) {
    plain = "-9e999";
  } else if (!keeps_unistr && take_words(rest, {"unistr", "("})) {
    if (auto literal = take_token(rest).text; literal.starts_with('\'') && take_words(rest, {")"}))
      plain = without_escapes(literal);
  }
  if (auto after = rest; !plain || !take_token(after).is_any({",", ")"}))
    return std::nullopt;
  sql = rest;
  return plain;
}

} // namespace

std::string with_plain_values(std::string_view script, bool keeps_unistr) {
  enum class part { start, before_rows, rows, other };
  auto in = part::start;
  int depth = 0;
  std::string plain;
  auto* copied = script.data();
  for (auto rest = script; auto next = take_token(rest);) {
    depth += next.is("(") - next.is(")");
    if (next.is(";")) {
      in = part::start;
      depth = 0;
    } else if (in == part::start) {
      in = next.is("insert") ? part::before_rows : part::other;
    } else if (in == part::before_rows && depth == 0 && next.is("values")) {
      in = part::rows;
    } else if (in == part::rows && depth == 0 && !next.is_any({",", ")"})) { // In an upsert, Inf may be a column.
      in = part::other;
    } else if (auto* start = rest.data(); in == part::rows && depth == 1 && next.is_any({"(", ","})) {
      if (auto value = take_unusual_value(rest, keeps_unistr)) {
        plain.append(copied, start).append(*value);
        copied = rest.data();
      }
    }
  }
  return plain.append(copied, script.data() + script.size());
}

std::string table_filled_by(std::string_view sql) {
  auto is_such = take_token(sql).is_any({"insert", "delete"}) && take_token(sql).is_any({"into", "from"});
  return is_such ? take_token(sql).name() : "";
}

bool prepares_sequences(std::string_view sql) {
  return take_words(sql, {"pragma", "writable_schema", "=", "on", ";"})
         || take_words(sql, {"pragma", "writable_schema", "=", "off", ";"})
         || take_words(sql, {"create", "table", "if", "not", "exists", "sqlite_sequence", "(", "name", ",", "seq", ")", ";"});
}

} // namespace synod::sqlite
