// Why the writes of a replica wait, and what follows from that.
#pragma once

#include <cstdint>

namespace synod {

/// The paper's replica waits only for a decision. `replica::waits` finds the reasons that hold, and `rule_for` says what each
/// one means. The log names the first reason that stops batches.
enum class wait_reason : uint8_t {
  no_decision,       ///< slot_out is not known to be decided
  no_state,          ///< the replica joins, or loads a snapshot
  snapshot,          ///< the next command would change data that a snapshot still reads
  query,             ///< a query is paused
  background_task,   ///< the worker runs a commit, a step of a snapshot, or `describe`
  blocking_call,     ///< the worker is within a call of the state machine
  slow_client,       ///< flow control allows no further reply
  turn_is_over,      ///< slot_out is decided, but other actors run first
  other_replicas,    ///< `failure_service` has refused the batch; it is asked again
  long_command,      ///< a command has paused on the fiber, as it does on all replicas
  command_in_worker, ///< a command has paused in the worker, perhaps because of this host's disk
  held_writes,       ///< this replica keeps writes out of the log for a snapshot (`write_hold`)
  unheld_snapshot,   ///< a snapshot reads the live state, but writes are proposed
  end,
};

/// The effects of one reason.
struct wait_rule {
  enum proposing : uint8_t {
    as_usual,
    /// All replicas wait. Proposals would fill the window, and the leader would then transfer its leadership in vain.
    pauses,
    /// Other replicas need not wait. This one must keep proposing, so that its leader transfers its leadership once the window
    /// is full. Otherwise one slow query or hung disk would stop the whole cluster. Overrides `pauses`.
    fills_window,
  };

  const char* stops_batches = nullptr; ///< the text for the log, or null if the batch may start or continue
  proposing proposals = as_usual;
  bool replies_busy = false;    ///< clients should wait, instead of trying another replica
  bool defers_learning = false; ///< learned values need no retry, because they are performed when the wait ends
  bool is_idle = false;         ///< decisions do not wait for work of this node, so they count as no backlog
  bool frees_reads = false;     ///< reads need not wait for a backlog, which cannot shrink now
  /// The time counts neither towards the limit of a paused command, nor as a long command, nor as lag. Clients therefore stay.
  bool suspends_commands = false;
};

constexpr wait_rule rule_for(wait_reason reason) {
  constexpr auto* in_use = "the state machine is busy";
  switch (reason) {
    case wait_reason::no_decision:
      return {.stops_batches = "an earlier decision is missing", .is_idle = true, .frees_reads = true};
    case wait_reason::no_state:
      return {.stops_batches = "this replica needs a snapshot first", .is_idle = true, .frees_reads = true};
    case wait_reason::snapshot:
      return {.stops_batches = "writes wait for a snapshot", .frees_reads = true, .suspends_commands = true};
    case wait_reason::background_task:
      return {.stops_batches = in_use,
              .proposals = wait_rule::fills_window,
              .replies_busy = true,
              .defers_learning = true,
              .suspends_commands = true};
    case wait_reason::query:
    case wait_reason::blocking_call:
      return {.stops_batches = in_use, .proposals = wait_rule::fills_window, .replies_busy = true, .defers_learning = true};
    case wait_reason::slow_client:
      return {.stops_batches = "a client must acknowledge earlier replies first", .frees_reads = true};
    case wait_reason::turn_is_over:
      return {.stops_batches = "other actors run first", .replies_busy = true, .defers_learning = true};
    case wait_reason::other_replicas:
      return {.proposals = wait_rule::fills_window,
              .replies_busy = true,
              .defers_learning = true,
              .is_idle = true,
              .frees_reads = true};
    case wait_reason::long_command:
      return {.proposals = wait_rule::pauses, .replies_busy = true, .defers_learning = true};
    case wait_reason::command_in_worker:
      return {.proposals = wait_rule::fills_window, .replies_busy = true, .defers_learning = true};
    case wait_reason::held_writes:
      return {.replies_busy = true};
    case wait_reason::unheld_snapshot:
      return {.proposals = wait_rule::fills_window, .replies_busy = true};
    case wait_reason::end:
      break;
  }
  return {};
}

/// The reasons that hold at one moment. Several may hold, such as a snapshot during a blocking call.
class wait_reasons {
public:
  void set(wait_reason reason, bool holds) { bits_ |= uint32_t{holds} << static_cast<unsigned>(reason); }
  bool has(wait_reason reason) const { return (bits_ >> static_cast<unsigned>(reason) & 1) != 0; }

  bool stop_batches() const {
    return any([](wait_rule rule) { return rule.stops_batches != nullptr; });
  }
  /// Returns why the next batch does not run. Requires `stop_batches`.
  const char* text() const;
  bool fill_window() const {
    return any([](wait_rule rule) { return rule.proposals == wait_rule::fills_window; });
  }
  bool pause_proposals() const {
    return !fill_window() && any([](wait_rule rule) { return rule.proposals == wait_rule::pauses; });
  }
  bool reply_busy() const {
    return any([](wait_rule rule) { return rule.replies_busy; });
  }
  bool defer_learning() const {
    return !has(wait_reason::no_decision) && any([](wait_rule rule) { return rule.defers_learning; });
  }
  bool are_idle() const {
    return any([](wait_rule rule) { return rule.is_idle; });
  }
  bool suspend_commands() const {
    return any([](wait_rule rule) { return rule.suspends_commands; });
  }
  bool free_reads() const {
    return any([](wait_rule rule) { return rule.frees_reads; });
  }

private:
  static constexpr auto count = static_cast<unsigned>(wait_reason::end);
  static_assert(count <= 32);

  /// The compiler evaluates the rules, because each batch and each request needs some of them.
  template <class Test>
  bool any(Test) const {
    constexpr auto matching = [] {
      uint32_t bits = 0;
      for (unsigned i = 0; i < count; ++i)
        bits |= uint32_t{Test{}(rule_for(static_cast<wait_reason>(i)))} << i;
      return bits;
    }();
    return (bits_ & matching) != 0;
  }

  uint32_t bits_ = 0;
};

inline const char* wait_reasons::text() const {
  for (unsigned i = 0; i < count; ++i)
    if (auto reason = static_cast<wait_reason>(i); has(reason) && rule_for(reason).stops_batches)
      return rule_for(reason).stops_batches;
  return "";
}

} // namespace synod
