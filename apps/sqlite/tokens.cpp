#include "synod/apps/sqlite/tokens.hpp"

#include <algorithm>
#include <functional>

namespace synod::sqlite {

namespace {

char lower_letter(char letter) {
  return letter >= 'A' && letter <= 'Z' ? static_cast<char>(letter - 'A' + 'a') : letter;
}

bool is_word_letter(char any) {
  auto letter = lower_letter(any);
  return (letter >= 'a' && letter <= 'z') || (letter >= '0' && letter <= '9') || letter == '_' || letter == '$'
         || (letter & 0x80) != 0;
}

bool is_quote(char letter) {
  return letter == '\'' || letter == '"' || letter == '`';
}

/// Returns the offset after the next `end`, or the size of `sql` if there is none.
size_t offset_after(std::string_view sql, std::string_view end, size_t start) {
  auto found = sql.find(end, start);
  return found == sql.npos ? sql.size() : found + end.size();
}

size_t space_length(std::string_view sql) {
  constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";
  if (sql.starts_with("--") || sql.starts_with("/*"))
    return offset_after(sql, sql[0] == '-' ? "\n" : "*/", 2);
  if (sql.starts_with(byte_order_mark))
    return byte_order_mark.size();
  return !sql.empty() && (sql[0] == ' ' || (sql[0] >= '\t' && sql[0] <= '\r')) ? 1 : 0;
}

/// A parameter such as `$name(')` may contain a quote that starts no text.
size_t parameter_length(std::string_view sql) {
  size_t length = 1;
  while (length < sql.size() && (is_word_letter(sql[length]) || sql[length] == ':'))
    ++length;
  return sql.substr(length).starts_with('(') ? offset_after(sql, ")", length) : length;
}

size_t token_length(std::string_view sql) {
  if (sql[0] == '[')
    return offset_after(sql, "]", 1);
  if (sql[0] == '$' || sql[0] == '@' || sql[0] == ':' || sql[0] == '#')
    return parameter_length(sql);
  size_t length = 0;
  if (is_quote(sql[0]))
    while (sql.substr(length).starts_with(sql[0])) // A doubled quote continues the text.
      length = offset_after(sql, sql.substr(0, 1), length + 1);
  else
    while (length < sql.size() && is_word_letter(sql[length]))
      ++length;
  return std::max<size_t>(1, length);
}

} // namespace

bool token::is(std::string_view keyword) const {
  return std::ranges::equal(text, keyword, {}, lower_letter);
}

bool token::is_any(std::initializer_list<std::string_view> keywords) const {
  return std::ranges::any_of(keywords, [this](auto keyword) { return is(keyword); });
}

std::string_view token::content() const {
  return text.size() >= 2 && (is_quote(text[0]) || text[0] == '[') ? text.substr(1, text.size() - 2) : text;
}

std::string token::name() const {
  std::string plain;
  auto quoted = content();
  for (size_t i = 0; i < quoted.size(); i += is_quote(text[0]) && quoted[i] == text[0] ? 2 : 1)
    plain += lower_letter(quoted[i]);
  return plain;
}

token take_token(std::string_view& sql) {
  while (auto length = space_length(sql))
    sql.remove_prefix(length);
  const token taken{sql.substr(0, sql.empty() ? 0 : token_length(sql))};
  sql.remove_prefix(taken.text.size());
  return taken;
}

token find_statement(std::string_view& sql) {
  auto first = take_token(sql);
  while (first.is(";"))
    first = take_token(sql);
  sql = {first.text.data(), first.text.size() + sql.size()};
  return first;
}

void skip_statement(std::string_view& sql) {
  while (!sql.empty() && !take_token(sql).is(";")) {
  }
}

tokens::tokens(std::string_view sql) {
  while (auto next = take_token(sql))
    if (!next.is(";"))
      all_.push_back(next);
}

bool tokens::has(std::initializer_list<std::string_view> keywords) const {
  return std::search(begin(), end(), keywords.begin(), keywords.end(), std::mem_fn(&token::is)) != end();
}

std::vector<token> tokens::group_at(size_t index) const {
  std::vector<token> inner;
  for (int depth = (*this)[index].is("("); depth > 0 && ++index < size();)
    if (depth += all_[index].is("(") - all_[index].is(")"); depth > 0)
      inner.push_back(all_[index]);
  return inner;
}

} // namespace synod::sqlite
