// Splits SQL into tokens, for the facts that SQLite's authorizer does not report.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace synod::sqlite {

/// A word, a quoted text or name, or a single sign. It refers to the SQL, and is empty at its end.
struct token {
  std::string_view text{};

  explicit operator bool() const { return !text.empty(); }
  /// Returns whether the token is this keyword or sign, which must be in lower case.
  bool is(std::string_view keyword) const;
  bool is_any(std::initializer_list<std::string_view> keywords) const;
  /// Returns the text without its outer quotes.
  std::string_view content() const;
  /// Returns the name for which the token may stand, in lower case. SQLite also accepts a name in single quotes.
  std::string name() const;
};

/// Returns the next token, and removes it from `sql` together with the spaces and comments before it.
token take_token(std::string_view& sql);
/// Removes spaces, comments and semicolons from the start of `sql`. Returns the next token, which stays.
token find_statement(std::string_view& sql);
/// Removes everything up to the first semicolon from `sql`, including that one.
void skip_statement(std::string_view& sql);

/// The tokens of a text, without semicolons. The text must outlive this object.
class tokens {
public:
  explicit tokens(std::string_view sql);

  size_t size() const { return all_.size(); }
  /// Returns an empty token for an index outside the text.
  token operator[](size_t index) const { return index < all_.size() ? all_[index] : token{}; }
  auto begin() const { return all_.begin(); }
  auto end() const { return all_.end(); }
  /// Returns whether these keywords occur in a row.
  bool has(std::initializer_list<std::string_view> keywords) const;
  /// Returns the tokens within the parenthesis that opens at `index`, or none if another token is there.
  std::vector<token> group_at(size_t index) const;

private:
  std::vector<token> all_;
};

} // namespace synod::sqlite
