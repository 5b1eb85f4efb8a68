// The figures with which roles and state machines describe themselves. `synod-ctl status`, INFO and /metrics are views of them.
#pragma once

#include "synod/messages/message.hpp"
#include "synod/messages/node.capnp.h"

#include <array>
#include <chrono>
#include <concepts>
#include <initializer_list>
#include <string>
#include <variant>
#include <vector>

namespace synod {

/// Counts durations in fixed buckets. Adding a duration takes a few nanoseconds and allocates nothing.
class latency_histogram {
public:
  /// The inclusive upper bounds of the buckets, in microseconds. A further bucket has all longer durations.
  static constexpr std::array<int64_t, 15> bounds_us{50,     100,    250,     500,     1'000,   2'500,     5'000,    10'000,
                                                     25'000, 50'000, 100'000, 250'000, 500'000, 1'000'000, 5'000'000};

  /// A negative duration counts as 0.
  void add(std::chrono::nanoseconds took) {
    size_t bucket = 0;
    while (bucket < bounds_us.size() && took.count() > 1000 * bounds_us[bucket])
      ++bucket;
    ++counts_[bucket];
    sum_ += std::max(took, took.zero());
  }

  void write(schema::Histogram::Builder to) const;

private:
  std::array<uint64_t, bounds_us.size() + 1> counts_{};
  std::chrono::nanoseconds sum_{0};
};

/// A number with its unit. Integers have no unit, durations convert implicitly, and `in_bytes` makes a size.
struct quantity {
  using unit_type = schema::Entry::Unit;

  quantity(std::integral auto count, unit_type of = unit_type::NONE) : number{static_cast<int64_t>(count)}, unit{of} {}
  quantity(std::chrono::seconds time) : quantity{std::chrono::milliseconds{time}} {}
  quantity(std::chrono::milliseconds time) : number{time.count()}, unit{unit_type::MILLISECONDS} {}
  quantity(std::chrono::microseconds time) : number{time.count()}, unit{unit_type::MICROSECONDS} {}

  int64_t number;
  unit_type unit;
};

inline quantity in_bytes(std::integral auto size) {
  return {size, quantity::unit_type::BYTES};
}

/// A named figure. Only `name` and `value` are required, as in the description of a slot.
struct status_entry {
  std::string name;
  std::variant<int64_t, std::string, bool, latency_histogram> value;
  bool is_counter = false;
  schema::Entry::Unit unit = schema::Entry::Unit::NONE;
  std::string help{};
};

/// Collects the figures and problems of a role or state machine.
///
/// A name consists of lower-case words. /metrics derives its name from the role, the words and the unit: the acceptor's gauge
/// "pending write ms" becomes `synod_acceptor_pending_write_seconds`. Texts do not appear in /metrics. Names, help and problems
/// must not contain the keys or values of clients.
class status_entries {
public:
  /// Adds a number that never falls while the process runs.
  status_entries& counter(std::string name, quantity value, std::string help);
  status_entries& gauge(std::string name, quantity value, std::string help);
  /// Adds a gauge that is 1 or 0 in /metrics, and "yes" or "no" elsewhere.
  status_entries& flag(std::string name, bool value, std::string help);
  status_entries& text(std::string name, std::string value, std::string help);
  status_entries& histogram(std::string name, const latency_histogram& value, std::string help);

  /// Declares a condition that needs an operator's attention. Call it also while the condition is absent, so that
  /// `synod_problem{code}` exists. `text` says what is wrong and what to do; the node replaces "this node" by its name.
  status_entries& problem(std::string code, bool is_present, std::string text);

  void write(const char* role, schema::RoleStatus::Builder to) const;

private:
  status_entries& add(status_entry entry);

  std::vector<status_entry> entries_;
  std::vector<std::pair<std::string, std::string>> problems_; // code and text
};

/// The expected size of a role's status, for its builder.
constexpr size_t status_bytes = 8u << 10;

/// Returns a role's reply to `status_atom` or `explain_atom`.
message<schema::RoleStatus> role_status(const char* role, const status_entries& entries);
message<schema::RoleStatus> role_status(const char* role, std::initializer_list<status_entry> entries);
message<schema::RoleStatus> role_status(const char* role, const std::vector<status_entry>& entries);

// -- for views

/// Returns all groups of entries in a node's status: its own, those of its roles, and those of its state machine.
std::vector<schema::RoleStatus::Reader> parts_of(schema::NodeStatus::Reader status);

/// Returns `words` in lower case, with an underscore for each run of characters other than letters and digits.
std::string snake_case(std::string_view words);

/// Returns the value as text. A histogram is reduced to "count=N,mean_us=M".
std::string value_text(schema::Entry::Reader entry);

inline bool lists_node(capnp::List<uint32_t>::Reader nodes, uint32_t wanted) {
  for (auto node : nodes)
    if (node == wanted)
      return true;
  return false;
}

} // namespace synod
