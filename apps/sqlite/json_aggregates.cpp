#include "synod/apps/sqlite/json_aggregates.hpp"

#include "synod/apps/sqlite/functions.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>

namespace synod::sqlite {

namespace {

constexpr unsigned json_subtype = 'J';        // marks the result of another JSON function
constexpr int sets_subtype_flag = 0x01000000; // SQLITE_RESULT_SUBTYPE, which SQLite 3.40 lacks and ignores
constexpr int first_version_with_jsonb = 3'045'000;
constexpr int last_version_with_plain_reals = 3'046'001; // JSON has the text of CAST for a finite number.

std::string_view text_of_value(sqlite3_value* value) {
  auto* text = reinterpret_cast<const char*>(sqlite3_value_text(value));
  if (!text)
    throw native_error{sqlite3_errstr(SQLITE_NOMEM), SQLITE_NOMEM};
  return {text, static_cast<size_t>(sqlite3_value_bytes(value))};
}

bool is_written_as_text(sqlite3_value* value, int type) {
  if (type == SQLITE_FLOAT)
    return sqlite3_libversion_number() <= last_version_with_plain_reals && std::isfinite(sqlite3_value_double(value));
  return type == SQLITE_TEXT && sqlite3_value_subtype(value) == json_subtype;
}

/// Appends a JSON string. Returns false, and appends nothing, if the text has a rare control character.
bool append_json_string(std::string& to, std::string_view text) {
  constexpr std::string_view escaped = "\"\\\n\r\t", letters = "\"\\nrt";
  auto is_special = [](unsigned char letter) { return letter < ' ' || letter == '"' || letter == '\\'; };
  auto start = to.size();
  to += '"';
  while (true) {
    auto plain = static_cast<size_t>(std::ranges::find_if(text, is_special) - text.begin());
    to += text.substr(0, plain);
    if (plain == text.size())
      break;
    auto index = escaped.find(text[plain]);
    if (index == escaped.npos) {
      to.resize(start);
      return false;
    }
    to += {'\\', letters[index]};
    text.remove_prefix(plain + 1);
  }
  to += '"';
  return true;
}

} // namespace

/// The state of one group or window frame.
struct json_aggregates::members {
  std::string text;            // a comma and a member for each row
  std::vector<uint32_t> sizes; // within `text`, for each row so far
  size_t removed = 0;          // rows that have left the frame

  /// SQLite's memory for the aggregate starts with zeros, and holds only the pointer.
  static members** of(sqlite3_context* call, bool allocates) {
    return static_cast<members**>(sqlite3_aggregate_context(call, allocates ? sizeof(void*) : 0));
  }
};

json_aggregates::json_aggregates(const connection& in, const database_options& options) {
  constexpr int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS | SQLITE_SUBTYPE | sets_subtype_flag;
  for (auto& one : all_)
    if (!has_function(options, one.name) && (!one.is_binary || sqlite3_libversion_number() >= first_version_with_jsonb))
      if (auto code = sqlite3_create_window_function(in.get(), one.name, one.is_object ? 2 : 1, flags, &one, add, finish, report,
                                                     remove_first, nullptr))
        throw native_error{sqlite3_errstr(code), code};
}

/// Returns the only value of a statement with one parameter. `sql` must be a literal.
template <class Bind>
std::string json_aggregates::ask_sqlite(std::string_view sql, Bind bind) {
  if (!compiled_.contains(sql))
    compiled_.emplace(sql, original_.prepare(std::string{sql}));
  auto& asked = compiled_.at(sql);
  asked.reset();
  if (auto code = bind(asked.get()))
    throw native_error{sqlite3_errstr(code), code};
  auto result = asked.next().value()[0];
  auto* bytes = std::get_if<std::span<const uint8_t>>(&result);
  auto copy = bytes ? std::string{bytes->begin(), bytes->end()} : std::string{std::get<std::string_view>(result)};
  asked.reset();
  sqlite3_clear_bindings(asked.get());
  return copy;
}

void json_aggregates::append_value(std::string& to, sqlite3_value* value) {
  auto type = sqlite3_value_type(value);
  if (type == SQLITE_NULL) {
    to += "null";
  } else if (type == SQLITE_INTEGER) {
    std::array<char, 20> digits{};
    to.append(digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), sqlite3_value_int64(value)).ptr);
  } else if (is_written_as_text(value, type)) {
    to += text_of_value(value);
  } else if (type != SQLITE_TEXT || !append_json_string(to, text_of_value(value))) {
    to += ask_sqlite("SELECT json_quote(?)", [&](auto* asked) { return sqlite3_bind_value(asked, 1, value); });
  }
}

/// Appends the label and its colon. Returns false if SQLite omits the member, as later versions do for NULL.
bool json_aggregates::append_label(std::string& to, sqlite3_value* label) {
  auto type = sqlite3_value_type(label);
  if ((type == SQLITE_TEXT || type == SQLITE_INTEGER) && append_json_string(to, text_of_value(label))) {
    to += ':';
    return true;
  }
  auto object = ask_sqlite("SELECT json_group_object(?, 0)", [&](auto* asked) { return sqlite3_bind_value(asked, 1, label); });
  if (!object.ends_with("0}"))
    return false;
  to.append(object, 1, object.size() - 3);
  return true;
}

void json_aggregates::add(sqlite3_context* call, int count, sqlite3_value** values) noexcept try {
  auto& called = *static_cast<aggregate*>(sqlite3_user_data(call));
  auto** state = members::of(call, true);
  if (!state)
    return sqlite3_result_error_nomem(call);
  auto& [text, sizes, removed] = *(*state ? * state : * state = new members);
  auto start = text.size();
  text += ',';
  if (!called.is_object || called.owner.append_label(text, values[0]))
    called.owner.append_value(text, values[count - 1]);
  else
    text.pop_back();
  sizes.push_back(static_cast<uint32_t>(text.size() - start));
  if (text.size() > max_value_bytes)
    sqlite3_result_error_toobig(call);
} catch (const std::bad_alloc&) {
  sqlite3_result_error_nomem(call);
} catch (...) {
  fail_with_exception(call);
}

void json_aggregates::remove_first(sqlite3_context* call, int, sqlite3_value**) noexcept {
  if (auto** state = members::of(call, false); state && *state && (*state)->removed < (*state)->sizes.size())
    (*state)->text.erase(0, (*state)->sizes[(*state)->removed++]);
}

void json_aggregates::report(sqlite3_context* call) noexcept try {
  auto& called = *static_cast<aggregate*>(sqlite3_user_data(call));
  auto** state = members::of(call, false);
  auto text = state && *state && !(*state)->text.empty() ? (*state)->text : ",";
  text[0] = called.is_object ? '{' : '[';
  text += called.is_object ? '}' : ']';
  if (called.is_binary) {
    auto bytes = called.owner.ask_sqlite("SELECT jsonb(?)", [&](auto* asked) {
      return sqlite3_bind_text64(asked, 1, text.data(), text.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
    });
    return sqlite3_result_blob64(call, bytes.data(), bytes.size(), SQLITE_TRANSIENT);
  }
  sqlite3_result_text64(call, text.data(), text.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
  sqlite3_result_subtype(call, json_subtype);
} catch (const std::bad_alloc&) {
  sqlite3_result_error_nomem(call);
} catch (const std::exception& why) { // SQLite also calls this after another error, which an exception would replace.
  auto* native = dynamic_cast<const native_error*>(&why);
  sqlite3_result_error(call, why.what(), -1);
  sqlite3_result_error_code(call, native ? native->code : SQLITE_ERROR);
}

void json_aggregates::finish(sqlite3_context* call) noexcept {
  report(call);
  if (auto** state = members::of(call, false))
    delete *state;
}

} // namespace synod::sqlite
