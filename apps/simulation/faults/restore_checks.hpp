// Checks a restore from surviving data directories against what has really happened.
#pragma once

#include "synod/apps/simulation/checks/end_checks.hpp"
#include "synod/apps/simulation/hosts/simulated_restore.hpp"

#include <map>
#include <unordered_map>

namespace synod::simulation {

/// Records the commands that a state machine applies.
struct applied_commands : observed_machine::observer {
  void on_begin_batch(int64_t, uint64_t) override {}
  void on_apply(arguments command) override { positions[add_to_sum(0, command)].push_back(++count); }
  void on_restore() override {}

  std::unordered_map<uint64_t, std::vector<uint64_t>> positions; ///< by the hash of the command
  uint64_t count = 0;
};

/// Reports violations of "restore". A slot's surviving value is the one with the highest ballot in the surviving logs.
///
/// - The new cluster performs every acknowledged write that a surviving value contains, in the order of its session. Transactions
///   with WATCH may have no effect.
/// - It performs no command twice, and none of a session whose end the survivors contain.
/// - The reported numbers of commands are right. Every reported gap exists, and every detectable gap is reported.
class restore_checks {
public:
  restore_checks(const run_context& context, const acknowledged_writes& acknowledged)
    : context_{context}, truth_{context.checks->expected()}, acknowledged_{acknowledged} {}

  /// Reads a directory. With `damages`, also flips a random bit in one of its pvalues.
  void add_survivor(simulated_disk::image& files, random_stream* damages);
  /// Call it once, after all survivors were added. Returns whether the restore has rightly created a directory.
  bool check_report(const simulated_restore& restored);
  /// Call it after the new cluster has performed all restored slots.
  void check_commands(const restore_report& report, const applied_commands& applied, uint64_t performed);

private:
  /// An operation in the surviving values.
  struct survivor {
    std::vector<uint64_t> commands; // their hashes
    std::string text;
    bool is_required = false; // acknowledged, and not in the snapshot
    bool is_allowed = false;  // neither in the snapshot, nor only after a surviving end of its session
    bool is_watching = false;
  };
  using command_id = std::pair<uint64_t, uint64_t>; // session and cid

  void add_operations(const message<schema::Pvalue>& pvalue, schema::Commands::Reader commands);
  bool shows_end(const reference::session_history& session, const message<schema::Pvalue>& later) const;
  bool is_chosen(slot_number slot) const;
  bool exists(const restore_gap& gap) const;
  void check_completeness(const restore_report& report);
  void check(bool holds, const std::string& text) const;

  const run_context& context_;
  const reference& truth_;
  const acknowledged_writes& acknowledged_;
  slot_number snapshot_slot_ = 1;
  std::map<slot_number, message<schema::Pvalue>> values_;
  std::vector<message<schema::Pvalue>> flipped_;
  bool is_torn_ = false;
  std::map<command_id, survivor> operations_;
  uint64_t commands_ = 0; // in the surviving values, including duplicates
};

} // namespace synod::simulation
