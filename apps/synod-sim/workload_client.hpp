// The base class of the clients that generate load.
#pragma once

#include "history.hpp"
#include "simulated_host.hpp"

namespace synod::simulation {

/// The reply to a command that is sent again when its session no longer holds the result.
constexpr const char* result_gone = "ERR the command was performed, its result is no longer kept";

/// Generates random operations and records their calls and replies in the histories. Subclasses provide the transport.
class workload_client {
public:
  workload_client(stage& on, uint32_t index, record_book& book)
    : stage_{on}, index_{index}, random_{on.drawn.options.seed, "client", index}, book_{book} {}
  virtual ~workload_client() = default;

  virtual void start() = 0;
  /// Stops generating new operations.
  void finish() { finishing_ = true; }
  /// Sends one more write and reads every key. Retries each of these operations until it is answered.
  virtual void ask_last() = 0;
  /// Returns a description of a pending operation, or an empty string if the client is idle.
  virtual std::string waits_for() const = 0;
  /// Stops the client's actors at the end of the run.
  virtual void end_process() {}

protected:
  /// Identifies an operation in the histories.
  struct place {
    unsigned group;
    size_t index;
  };

  /// Returns the name of a key. Each group has a register ('r'), a counter ('c') and a log ('l').
  static std::string key(char kind, unsigned group) { return kind + std::to_string(group); }

  unsigned some_group() { return static_cast<unsigned>(random_.below(stage_.drawn.groups)); }
  operation draw_read(unsigned group);
  operation draw_write(unsigned group);
  /// Returns whether the commands come from a user's workload.
  bool of_user() const { return stage_.drawn.options.of_user != nullptr; }
  operation draw_of_user();
  /// The final operations of a run. A user's workload may have no write or no read.
  std::optional<operation> last_write(unsigned group);
  std::vector<std::pair<unsigned, operation>> last_reads();
  /// Returns a transaction that must be performed only if the `watched` keys are unchanged since `watch_read`.
  operation checked_transaction(place looked, std::vector<std::string> watched);
  /// Draws the keys that a transaction watches.
  std::vector<std::string> draw_watched(unsigned group);

  place begin(unsigned group, operation x);
  /// Records that the operation took effect. `reply` is `nullopt` if the result was lost.
  void end(place where, std::optional<std::string> reply);
  /// Records that the operation has no effect, now or later.
  void withdraw(place where);
  operation& at(place where) { return book_.groups[where.group][where.index]; }
  const operation& at(place where) const { return book_.groups[where.group][where.index]; }

  stage& stage_;
  uint32_t index_;
  random_stream random_;
  bool finishing_ = false;

private:
  std::vector<std::string> draw_command(unsigned group);
  std::vector<std::string> draw_set(unsigned group);
  std::vector<std::string> draw_more(unsigned group);
  std::string fresh_value();
  std::string fresh_number();
  /// Draws from the user's workload until it yields a read (`reads`) or a write. Returns `nullopt` after 1,000 attempts.
  std::optional<operation> draw_of_user(bool reads);

  record_book& book_;
  uint64_t values_ = 0;
};

} // namespace synod::simulation
