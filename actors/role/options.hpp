// Declarations and values of the options of roles and state machines.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

namespace synod {

/// Declares one option. units.hpp reads its durations, such as "250ms", and its sizes, such as "64KiB".
/// The limits are inclusive, in milliseconds for durations and in bytes for sizes. A duration is also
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
  /// Optional, for a size of a role or for a first value: returns the default for a node with this many bytes of memory.
  /// A first value gets the memory of the smallest voting replica, at the bootstrap. `initial` applies if the memory is unknown.
  uint64_t (*default_for_memory)(uint64_t bytes) = nullptr;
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
  void set(const std::string& name, std::variant<int64_t, std::string> value);
  /// Like `set`, for a value that no operator has chosen. Leaves `is_given` unchanged.
  void adopt(const std::string& name, int64_t value) { values_[name] = value; }
  /// Returns whether `set` has overridden the default.
  bool is_given(const std::string& name) const { return given_.contains(name); }
  /// Applies `option_spec::default_for_memory` to the options that are not given. Does nothing if `memory_bytes` is 0.
  void fit_into(uint64_t memory_bytes);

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
  std::map<std::string, uint64_t (*)(uint64_t)> defaults_for_memory_;
  std::set<std::string> given_;
};

} // namespace synod
