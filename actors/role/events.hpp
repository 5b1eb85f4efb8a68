// Typed events, with which a role explains its decisions. The debug log prints them.
#pragma once

#include "synod/messages/ballot.hpp"

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <variant>

namespace synod {

class environment;
struct cluster;

/// Marks a number as a node id, so that the log can print the node's name.
struct node_ref {
  node_id id;
};

/// A named value of an event, such as `{"slot", 7}` or `{"acceptor", node_ref{id}}`.
struct event_field {
  event_field(const char* key, std::unsigned_integral auto number) : name{key}, value{uint64_t{number}} {}
  event_field(const char* key, std::signed_integral auto number) : name{key}, value{int64_t{number}} {}
  event_field(const char* key, ballot number) : name{key}, value{number} {}
  event_field(const char* key, node_ref node) : name{key}, value{node} {}
  event_field(const char* key, std::string_view text) : name{key}, value{text} {}

  const char* name;
  std::variant<uint64_t, int64_t, ballot, node_ref, std::string_view> value;
};

enum class event_kind {
  ignored, ///< The role dropped a message without a reply.
  refused, ///< The role sent a negative reply.
  delayed, ///< The role will handle or send the message later.
  changed, ///< The role entered another state.
};

/// One decision of a role. An event owns nothing: it is valid only during `environment::report`.
struct event {
  event_kind kind;
  std::string_view role;
  std::string_view subject; ///< the message, such as "p2a"; for `changed`, the new state
  std::string_view reason;
  std::span<const event_field> fields;
};

/// Returns a line such as "acceptor refused p2a: a higher ballot was promised; slot=7", or "leader is now passive: ...".
/// Prints the nodes that `names` contains by name, and others by id.
std::string to_string(const event& reported, const cluster* names = nullptr);

/// Reports the events of one role to its environment, which must outlive the reporter.
///
///     if (ballot < ballot_)
///       return events_.ignored("p2a", "a higher ballot was promised", {{"slot", slot}, {"promised", ballot_}});
///
/// While the environment wants no events, a call tests one pointer. Pass values that are cheap to obtain, and build no strings.
class event_reporter {
public:
  using fields = std::initializer_list<event_field>;

  /// Creates a reporter that discards all events.
  event_reporter() = default;
  /// `role` must be a string literal.
  event_reporter(environment& host, const char* role);

  bool enabled() const { return host_ != nullptr; }

  void ignored(const char* message, std::string_view reason, fields details = {}) const {
    report(event_kind::ignored, message, reason, details);
  }
  void refused(const char* message, std::string_view reason, fields details = {}) const {
    report(event_kind::refused, message, reason, details);
  }
  void delayed(const char* message, std::string_view reason, fields details = {}) const {
    report(event_kind::delayed, message, reason, details);
  }
  void changed(const char* state, std::string_view reason, fields details = {}) const {
    report(event_kind::changed, state, reason, details);
  }

  void report(event_kind kind, const char* subject, std::string_view reason, fields details) const {
    if (enabled()) [[unlikely]]
      deliver(kind, subject, reason, details);
  }

private:
  void deliver(event_kind kind, const char* subject, std::string_view reason, fields details) const;

  environment* host_ = nullptr; // null if it wants no events
  const char* role_ = "";
};

} // namespace synod
