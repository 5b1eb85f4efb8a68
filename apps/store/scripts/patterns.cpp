// string.find, match, gmatch and gsub. Lua's own matcher limits neither its steps nor its depth.
#include "synod/apps/store/scripts/lua.hpp"

#include <algorithm>
#include <cctype>
#include <cstring>

namespace synod::redis::scripts {

namespace {

constexpr size_t no_match = std::string_view::npos;

/// Returns whether a byte is in the class that `%name` denotes.
bool is_in_class(unsigned char letter, unsigned char name) {
  constexpr std::string_view names = "acdlpsuwxz";
  static constexpr int (*tests[])(int) = {isalpha, iscntrl, isdigit, islower,  ispunct,
                                          isspace, isupper, isalnum, isxdigit, [](int each) { return int{each == 0}; }};
  auto index = names.find(static_cast<char>(std::tolower(name)));
  return index == names.npos ? letter == name : (tests[index](letter) != 0) == (std::islower(name) != 0);
}

/// `set` includes its brackets.
bool is_in_set(unsigned char letter, std::string_view set) {
  auto is_negated = set[1] == '^';
  auto at = [&](size_t index) { return static_cast<unsigned char>(set[index]); };
  for (size_t i = is_negated ? 2 : 1, end = set.size() - 1; i < end;) {
    size_t size = at(i) == '%' ? 2 : at(i + 1) == '-' && i + 2 < end ? 3 : 1;
    if (size == 2 ? is_in_class(letter, at(i + 1)) : letter >= at(i) && letter <= at(i + size - 1))
      return !is_negated;
    i += size;
  }
  return is_negated;
}

/// Matches a pattern of Lua 5.1 (section 5.4.1 of its manual) by backtracking. Positions are offsets in the text.
class matcher {
public:
  /// As in Lua, a pattern ends at its first zero byte.
  matcher(lua_State* lua, std::string_view text, std::string_view pattern, bool may_anchor = true)
    : lua_{lua}, text_{text}, pattern_{pattern.data()}, is_anchored_{may_anchor && pattern.starts_with('^')} {
    charge(pattern.size() * price::byte);
    pattern_.remove_prefix(is_anchored_);
  }

  /// Finds the first match that starts at `from` or later.
  bool search(size_t from) {
    for (start = from; start <= text_.size(); ++start) {
      count_ = 0;
      if ((end = match(start, pattern_, 0)) != no_match || is_anchored_)
        return end != no_match;
    }
    return false;
  }
  bool is_anchored() const { return is_anchored_; }
  /// Returns where the next search starts.
  size_t following() const { return end + (end == start); }
  std::string_view whole() const { return text_.substr(start, end - start); }

  /// Without captures, number 0 is the whole match.
  void push_capture(int number) const {
    if (number == 0 && count_ == 0)
      return push_text(lua_, whole());
    if (number >= count_)
      luaL_error(lua_, "invalid capture index");
    auto [at, size] = captures_[number];
    if (size == unfinished)
      luaL_error(lua_, "unfinished capture");
    if (size == only_position)
      lua_pushinteger(lua_, static_cast<lua_Integer>(at + 1));
    else
      push_text(lua_, text_.substr(at, size));
  }
  /// Returns the number of pushed values.
  int push_captures(int at_least = 1) const {
    auto count = std::max(count_, at_least);
    luaL_checkstack(lua_, count, "too many captures");
    for (int i = 0; i < count; ++i)
      push_capture(i);
    return count;
  }

  size_t start = 0; ///< of the last match
  size_t end = 0;

private:
  static constexpr int max_depth = 200;
  static constexpr size_t unfinished = SIZE_MAX, only_position = SIZE_MAX - 1;

  /// Returns the end of the match of `rest` at this position, or `no_match`.
  size_t match(size_t at, std::string_view rest, int depth) {
    if (depth > max_depth)
      stop("ERR pattern too complex: it exceeds the limit of 200 quantifiers and captures");
    while (charge(2 * price::pattern_step), at != no_match && !rest.empty()) {
      if (rest[0] == '(')
        return open_capture(at, rest, depth);
      if (rest[0] == ')')
        return close_capture(at, rest, depth);
      if (rest == "$")
        return at == text_.size() ? at : no_match;
      if (rest.size() > 1 && rest[0] == '%' && (rest[1] == 'b' || rest[1] == 'f' || (rest[1] >= '0' && rest[1] <= '9'))) {
        at = rest[1] == 'b' ? take_balanced(at, rest) : rest[1] == 'f' ? take_frontier(at, rest) : take_repetition(at, rest);
        continue;
      }
      auto item = take_item(rest);
      if (!rest.empty() && std::strchr("?*+-", rest[0]))
        return match_repeated(at, item, rest, depth);
      at = accepts(item, at) ? at + 1 : no_match;
    }
    return at;
  }

  /// `rest` starts with the quantifier.
  size_t match_repeated(size_t at, std::string_view item, std::string_view rest, int depth) {
    auto quantifier = rest[0];
    auto last = at;
    while (quantifier != '-' && (quantifier != '?' || last == at) && accepts(item, last))
      ++last;
    for (auto first = at + (quantifier == '+'); last >= first; quantifier == '-' ? ++last : --last) {
      auto found = match(last, rest.substr(1), depth + 1);
      if (found != no_match || (quantifier == '-' ? !accepts(item, last) : last == first))
        return found;
    }
    return no_match;
  }

  size_t open_capture(size_t at, std::string_view rest, int depth) {
    if (count_ == LUA_MAXCAPTURES)
      luaL_error(lua_, "too many captures");
    auto is_position = rest.starts_with("()");
    captures_[count_++] = {at, is_position ? only_position : unfinished};
    auto found = match(at, rest.substr(1 + is_position), depth + 1);
    count_ -= found == no_match;
    return found;
  }

  size_t close_capture(size_t at, std::string_view rest, int depth) {
    auto number = count_ - 1;
    while (number >= 0 && captures_[number].size != unfinished)
      --number;
    if (number < 0)
      luaL_error(lua_, "invalid pattern capture");
    captures_[number].size = at - captures_[number].at;
    auto found = match(at, rest.substr(1), depth + 1);
    if (found == no_match)
      captures_[number].size = unfinished;
    return found;
  }

  // Each `take_` function removes its part from the start of `rest`.

  /// Takes what matches one byte: a letter, a class or a set.
  std::string_view take_item(std::string_view& rest) const {
    size_t size = rest[0] == '%' ? 2 : 1;
    if (rest[0] == '[') {
      size += rest.starts_with("[^");
      do // The first member may be a bracket.
        size += size < rest.size() && rest[size] == '%' ? 2 : 1;
      while (size < rest.size() && rest[size] != ']');
      ++size;
    }
    charge(size * price::byte);
    if (size > rest.size())
      luaL_error(lua_, rest[0] == '[' ? "malformed pattern (missing ']')" : "malformed pattern (ends with '%%')");
    return std::exchange(rest, rest.substr(size)).substr(0, size);
  }

  size_t take_balanced(size_t at, std::string_view& rest) const {
    if (rest.size() < 4)
      luaL_error(lua_, "unbalanced pattern");
    auto opening = rest[2], closing = rest[3];
    rest.remove_prefix(4);
    if (at == text_.size() || text_[at] != opening)
      return no_match;
    for (size_t open = 1; ++at < text_.size();) {
      charge(2 * price::byte);
      open += text_[at] == closing ? SIZE_MAX : size_t{text_[at] == opening};
      if (open == 0)
        return at + 1;
    }
    return no_match;
  }

  size_t take_frontier(size_t at, std::string_view& rest) const {
    rest.remove_prefix(2);
    if (!rest.starts_with('['))
      luaL_error(lua_, "missing '[' after '%%f' in pattern");
    auto set = take_item(rest);
    charge(2 * set.size() * price::pattern_step);
    auto has = [&](size_t index) { return is_in_set(index < text_.size() ? static_cast<unsigned char>(text_[index]) : 0, set); };
    return !has(at - 1) && has(at) ? at : no_match;
  }

  /// Takes %1 to %9, which repeat a capture.
  size_t take_repetition(size_t at, std::string_view& rest) const {
    auto number = std::exchange(rest, rest.substr(2))[1] - '1';
    if (number < 0 || number >= count_ || captures_[number].size == unfinished)
      luaL_error(lua_, "invalid capture index");
    auto [from, size] = captures_[number];
    if (size > text_.size() - at)
      return no_match;
    charge(size * price::byte);
    return text_.substr(at, size) == text_.substr(from, size) ? at + size : no_match;
  }

  bool accepts(std::string_view item, size_t at) const {
    charge(item.size() * price::pattern_step);
    if (at >= text_.size())
      return false;
    auto letter = static_cast<unsigned char>(text_[at]);
    return item[0] == '['   ? is_in_set(letter, item)
           : item[0] == '%' ? is_in_class(letter, static_cast<unsigned char>(item[1]))
                            : item[0] == '.' || item[0] == text_[at];
  }

  lua_State* lua_;
  std::string_view text_;
  std::string_view pattern_;
  bool is_anchored_;
  struct {
    size_t at, size;
  } captures_[LUA_MAXCAPTURES];
  int count_ = 0;
};

size_t start_argument(lua_State* lua, size_t text_size) {
  auto size = static_cast<lua_Integer>(text_size), index = luaL_optinteger(lua, 3, 1);
  return static_cast<size_t>(std::clamp<lua_Integer>(index < 0 ? index + size : index - 1, 0, size));
}

int push_range(lua_State* lua, size_t start, size_t end) {
  lua_pushinteger(lua, static_cast<lua_Integer>(start + 1));
  lua_pushinteger(lua, static_cast<lua_Integer>(end));
  return 2;
}

int push_nil(lua_State* lua) {
  lua_pushnil(lua);
  return 1;
}

int string_find(lua_State* lua) {
  auto text = text_argument(lua, 1), pattern = text_argument(lua, 2);
  auto from = start_argument(lua, text.size());
  matcher found{lua, text, pattern};
  if (!lua_toboolean(lua, 4) && std::strpbrk(pattern.data(), "^$*+?.([%-"))
    return found.search(from) ? (push_range(lua, found.start, found.end), 2 + found.push_captures(0)) : push_nil(lua);
  auto* start = static_cast<const char*>(memmem(text.data() + from, text.size() - from, pattern.data(), pattern.size()));
  auto offset = start ? static_cast<size_t>(start - text.data()) : text.size();
  charge((offset - from + pattern.size()) * price::instruction);
  return start ? push_range(lua, offset, offset + pattern.size()) : push_nil(lua);
}

int string_match(lua_State* lua) {
  auto text = text_argument(lua, 1);
  matcher found{lua, text, text_argument(lua, 2)};
  return found.search(start_argument(lua, text.size())) ? found.push_captures() : push_nil(lua);
}

/// The upvalues are the text, the pattern and the next position.
int next_match(lua_State* lua) {
  matcher found{lua, text_at(lua, lua_upvalueindex(1)), text_at(lua, lua_upvalueindex(2)), false};
  if (!found.search(static_cast<size_t>(lua_tonumber(lua, lua_upvalueindex(3)))))
    return 0;
  lua_pushinteger(lua, static_cast<lua_Integer>(found.following()));
  lua_replace(lua, lua_upvalueindex(3));
  return found.push_captures();
}

int string_gmatch(lua_State* lua) {
  text_argument(lua, 1);
  text_argument(lua, 2);
  lua_settop(lua, 2);
  lua_pushinteger(lua, 0);
  lua_pushcclosure(lua, next_match, 3);
  return 1;
}

void append(luaL_Buffer& to, std::string_view text) {
  charge(price::pattern_step + text.size() * price::instruction);
  luaL_addlstring(&to, text.data(), text.size());
}

void append_expanded(lua_State* lua, luaL_Buffer& to, const matcher& found, std::string_view form) {
  for (size_t escape; (escape = form.find('%')) != form.npos; form.remove_prefix(std::min(form.size(), escape + 2))) {
    append(to, form.substr(0, escape));
    auto letter = form.data()[escape + 1]; // Lua's strings end with a zero byte.
    if (letter < '1' || letter > '9') {
      append(to, letter == '0' ? found.whole() : std::string_view{&letter, 1});
      continue;
    }
    found.push_capture(letter - '1');
    charge(lua_objlen(lua, -1) * price::byte);
    luaL_addvalue(&to);
  }
  append(to, form);
}

void append_replacement(lua_State* lua, luaL_Buffer& to, const matcher& found) {
  if (lua_isstring(lua, 3))
    return append_expanded(lua, to, found, text_at(lua, 3));
  if (lua_istable(lua, 3)) {
    found.push_capture(0);
    lua_gettable(lua, 3);
  } else {
    charge(2 * price::call);
    lua_pushvalue(lua, 3);
    lua_call(lua, found.push_captures(), 1);
  }
  if (!lua_toboolean(lua, -1)) {
    lua_pop(lua, 1);
    return append(to, found.whole());
  }
  if (!lua_isstring(lua, -1))
    luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
  charge(lua_objlen(lua, -1) * price::byte);
  luaL_addvalue(&to);
}

int string_gsub(lua_State* lua) {
  auto text = text_argument(lua, 1);
  matcher found{lua, text, text_argument(lua, 2)};
  auto limit = luaL_optinteger(lua, 4, static_cast<lua_Integer>(text.size()) + 1);
  luaL_argcheck(lua, lua_isstring(lua, 3) || lua_istable(lua, 3) || lua_isfunction(lua, 3), 3, "string/function/table expected");
  luaL_Buffer result;
  luaL_buffinit(lua, &result);
  lua_Integer count = 0;
  size_t copied = 0;
  for (size_t from = 0; count < limit && (count == 0 || !found.is_anchored()) && found.search(from); from = found.following()) {
    append(result, text.substr(copied, found.start - copied));
    append_replacement(lua, result, found);
    copied = found.end;
    ++count;
  }
  append(result, text.substr(copied));
  luaL_pushresult(&result);
  lua_pushinteger(lua, count);
  return 2;
}

} // namespace

void add_patterns(lua_State* lua) {
  static constexpr luaL_Reg functions[] = {{"find", string_find}, {"gfind", string_gmatch}, {"gmatch", string_gmatch},
                                           {"gsub", string_gsub}, {"match", string_match},  {nullptr, nullptr}};
  luaL_register(lua, nullptr, functions);
}

} // namespace synod::redis::scripts
