// Converts between C++ values and those of SQLite.
#pragma once

#include "synod/apps/library/encoded_types.hpp"
#include "synod/apps/library/errors.hpp"

#include <span>
#include <string_view>
#include <utility>

namespace synod::sqlite {

/// A statement has failed in the same way on all replicas, for example because of a constraint. If `apply` passes this exception
/// on, the command is undone, and its caller gets a `command_error` with this text and code.
class sql_error : public command_error {
public:
  /// `code` is SQLite's extended result code, such as `SQLITE_CONSTRAINT_UNIQUE`.
  explicit sql_error(const std::string& text, int code = 1) : command_error{text, code} {}
};

using blob = std::vector<uint8_t>;
/// A value of any type; `std::monostate` is NULL. Commands and results may contain it.
using value = std::variant<std::monostate, int64_t, double, std::string, blob>;

/// \cond
namespace internal {

using encoding::internal::is_a;

using value_view = std::variant<std::monostate, int64_t, double, std::string_view, std::span<const uint8_t>>;
using row_view = std::span<const value_view>;

[[noreturn]] void throw_wrong_type(const value_view& found, size_t column, const char* expected);
[[noreturn]] void throw_wrong_width(size_t found, size_t expected);

template <class T>
constexpr bool is_scalar =
  std::is_arithmetic_v<T> || std::is_enum_v<T> || encoding::internal::is_time<T> || is_a<T, std::optional>
  || std::is_same_v<T, std::string> || std::is_same_v<T, blob> || std::is_same_v<T, value>;

template <class T>
constexpr bool holds_null = is_a<T, std::optional> || std::is_same_v<T, value>;

template <class T>
value_view view_of(const T& from) {
  if constexpr (std::is_null_pointer_v<T> || std::is_same_v<T, std::monostate> || std::is_same_v<T, std::nullopt_t>) {
    return {};
  } else if constexpr (std::is_enum_v<T>) {
    return view_of(std::to_underlying(from));
  } else if constexpr (std::is_integral_v<T>) {
    if (from > 0 && static_cast<int64_t>(from) < 0)
      throw sql_error{"a number is too large for SQLite, whose integers have 64 bits and a sign"};
    return static_cast<int64_t>(from);
  } else if constexpr (std::is_floating_point_v<T>) {
    return static_cast<double>(from);
  } else if constexpr (std::is_convertible_v<const T&, std::string_view>) {
    return std::string_view{from};
  } else if constexpr (is_a<T, std::chrono::duration>) {
    return view_of(from.count());
  } else if constexpr (is_a<T, std::chrono::time_point>) {
    return view_of(from.time_since_epoch());
  } else if constexpr (is_a<T, std::optional>) {
    return from ? view_of(*from) : value_view{};
  } else if constexpr (std::is_same_v<T, value>) {
    return std::visit([](auto& alternative) { return view_of(alternative); }, from);
  } else {
    static_assert(std::is_same_v<T, blob>, "An SQL parameter must be a number, a string, a time, a synod::sqlite::blob, a "
                                           "synod::sqlite::value, or a std::optional of these.");
    return std::span<const uint8_t>{from};
  }
}

template <class Wanted>
const Wanted& expect(const value_view& found, size_t column, const char* expected) {
  if (!std::holds_alternative<Wanted>(found))
    throw_wrong_type(found, column, expected);
  return std::get<Wanted>(found);
}

template <class T>
T read_value(const value_view& from, size_t column) {
  static_assert(is_scalar<T>, "An SQL column must be read into a number, a std::string, a time, a synod::sqlite::blob, a "
                              "synod::sqlite::value, or a std::optional of these.");
  if constexpr (is_a<T, std::optional>) {
    return from.index() == 0 ? T{} : T{read_value<typename T::value_type>(from, column)};
  } else if constexpr (std::is_enum_v<T>) {
    return T{read_value<std::underlying_type_t<T>>(from, column)};
  } else if constexpr (std::is_integral_v<T>) {
    auto number = expect<int64_t>(from, column, "an integer");
    if (static_cast<int64_t>(static_cast<T>(number)) != number || (number < 0 && std::is_unsigned_v<T>) )
      throw_wrong_type(from, column, "an integer within the range of its C++ type");
    return static_cast<T>(number);
  } else if constexpr (std::is_floating_point_v<T>) {
    auto* integer = std::get_if<int64_t>(&from);
    return integer ? static_cast<T>(*integer) : static_cast<T>(expect<double>(from, column, "a number"));
  } else if constexpr (std::is_same_v<T, std::string>) {
    return T{expect<std::string_view>(from, column, "a text")};
  } else if constexpr (std::is_same_v<T, blob>) {
    auto bytes = expect<std::span<const uint8_t>>(from, column, "a blob");
    return T{bytes.begin(), bytes.end()};
  } else if constexpr (is_a<T, std::chrono::duration>) {
    return T{read_value<typename T::rep>(from, column)};
  } else if constexpr (is_a<T, std::chrono::time_point>) {
    return T{read_value<typename T::duration>(from, column)};
  } else if constexpr (std::is_same_v<T, value>) {
    return from.index() == 1   ? T{read_value<int64_t>(from, column)}
           : from.index() == 2 ? T{read_value<double>(from, column)}
           : from.index() == 3 ? T{read_value<std::string>(from, column)}
           : from.index() == 4 ? T{read_value<blob>(from, column)}
                               : T{};
  }
}

template <class T>
T read_row(row_view row) {
  T result{};
  size_t column = 0;
  [[maybe_unused]] auto read = [&]<class Field>(Field& field) { field = read_value<Field>(row[column], column), ++column; };
  auto read_all = [&](auto&... fields) {
    if (row.size() != sizeof...(fields))
      throw_wrong_width(row.size(), sizeof...(fields));
    (read(fields), ...);
  };
  if constexpr (std::is_same_v<T, std::vector<value>>)
    while (column < row.size())
      read(result.emplace_back());
  else if constexpr (is_scalar<T>)
    read_all(result);
  else
    std::apply(read_all, encoding::internal::fields_of(result));
  return result;
}

template <class... Ts>
auto views_of(const Ts&... values) {
  return std::array<value_view, sizeof...(Ts)>{view_of(values)...};
}
std::vector<value_view> views_of(const std::vector<value>& values);

} // namespace internal
/// \endcond

} // namespace synod::sqlite
