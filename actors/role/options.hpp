// Declarations and values of the options of roles and state machines.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace synod {

/// Declares one option. In a cluster file, a duration is written "250ms", "5s", "2min" or "1h". A size is written "64KiB", "1MiB"
/// or as a number of bytes. The limits are inclusive, in milliseconds for durations and in bytes for sizes. A duration is also
/// limited to ten years.
struct option_spec {
  enum class kind { duration, bytes, number, flag, text };

  std::string name;
  kind type;
  std::string initial; ///< the default, written as in a cluster file
  std::string help;    ///< empty for an option that only tests set; --help omits it
  int64_t min_value = 0;
  int64_t max_value = INT64_MAX;
  /// Only for a number or size of a state machine: the option is the first value of a setting that commands can change. Each node
  /// keeps the value with which the cluster first started, and ignores later changes of the cluster file.
  bool is_first_value = false;
};

/// The effective options: the defaults, overridden by the cluster file. The getters throw if the option was not declared, or if a
/// text is read as a number or vice versa.
class option_values {
public:
  option_values() = default;
  /// Sets all options to their defaults. Throws `std::invalid_argument` if a default is invalid.
  explicit option_values(const std::vector<option_spec>& specs);

  /// Parses `text` into `value`. Returns an error message, or `nullopt` on success.
  static std::optional<std::string> parse(const option_spec& spec, const std::string& text,
                                          std::variant<int64_t, std::string>& value);
  void set(const std::string& name, std::variant<int64_t, std::string> value) { values_[name] = std::move(value); }

  std::chrono::milliseconds duration(const std::string& name) const { return std::chrono::milliseconds{number(name)}; }
  size_t bytes(const std::string& name) const { return static_cast<size_t>(number(name)); }
  int64_t number(const std::string& name) const;
  bool flag(const std::string& name) const { return number(name) != 0; }
  /// Returns all values as text, by name.
  std::map<std::string, std::string> all() const;
  const std::string& text(const std::string& name) const;
  /// Returns the names of the options with `option_spec::is_first_value`.
  const std::vector<std::string>& first_values() const { return first_values_; }

private:
  template <class Value>
  const Value& get(const std::string& name) const;

  std::map<std::string, std::variant<int64_t, std::string>> values_;
  std::vector<std::string> first_values_;
};

} // namespace synod
