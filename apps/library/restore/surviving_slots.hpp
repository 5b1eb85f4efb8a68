// Recovers accepted pvalues from the logs of surviving acceptors.
#pragma once

#include "synod/actors/acceptor/log/log_scan.hpp"
#include "synod/actors/role/progress.hpp"
#include "synod/apps/library/restore/restore_report.hpp"
#include "synod/messages/message.hpp"

#include <bitset>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace synod {

/// A slot for which a surviving log has a pvalue.
struct surviving_slot {
  slot_number number = 0;
  /// The pvalue with the highest ballot. If the cluster has diverged, the other decided values follow.
  std::vector<message<schema::Pvalue>> values;
  /// True if nothing suggests that another value was chosen.
  bool is_trusted = true;
  /// True if a later slot has a higher ballot and an earlier time. A deposed leader has then probably proposed this value.
  bool is_overtaken = false;
};

/// Reads the acceptor logs of stopped nodes, and selects the pvalue with the highest ballot for each slot. A minority's logs
/// cannot prove that this value was chosen. If it was not, the value *hides* the chosen one. The logs are never changed.
///
/// Memory: about 200 bytes per slot.
class surviving_slots {
public:
  struct source {
    std::filesystem::path data_directory;
    std::string cluster;
    std::string node;
    uint64_t cluster_id = 0;
    bool may_lack_cluster_id = false;
  };

  explicit surviving_slots(disk& files) : files_{files} {}

  /// Reads a whole log. Blocks, and throws `start_error`.
  void add(const source& from, const progress& reading);
  /// Records that a log cannot be read at all.
  void note_damage(std::string text) { damage_.push_back({restore_gap::kind::damage, std::move(text)}); }
  /// Records other evidence that all lower slots were decided.
  void note_decided_below(slot_number slot) { decided_below_ = std::max(decided_below_, slot); }
  /// Selects the values from slot `first` on; a snapshot has the effects of the lower slots. Call it once, after all logs were
  /// added and before the functions below. `quorum` equal votes prove that a value was chosen.
  void select(slot_number first, size_t quorum = SIZE_MAX);

  size_t size() const { return slots_.size(); }
  bool has(slot_number slot) const { return slots_.contains(slot); }
  /// Returns the first slot with a pvalue, or `nullopt` if there is none.
  std::optional<slot_number> first() const { return slots_.empty() ? std::nullopt : std::optional{slots_.begin()->first}; }
  slot_number end() const { return slots_.empty() ? first_ : slots_.rbegin()->first + 1; }
  /// Returns the lost slots, then the damage and the divergence.
  std::vector<restore_gap> gaps() const;
  /// Describes the damage that is no gap, because the snapshot or other logs have every value that it may have destroyed.
  const std::vector<std::string>& harmless_damage() const { return harmless_; }

  /// Visits the slots that have a pvalue, in order. Blocks, and throws `start_error`.
  void for_each(const std::function<void(const surviving_slot&)>& visit, const progress& reading) const;

private:
  struct accepted {
    ballot under;
    uint64_t fingerprint = 0;
    int64_t time = 0;
    size_t log = 0; // in logs_
    record_position where;
    std::bitset<64> voters{}; // by index in names_
  };
  struct slot_entry {
    std::vector<accepted> values; // after `select`, as in `surviving_slot`
    bool is_trusted = true;
    bool is_overtaken = false;
  };
  /// The maximum values among the pvalues of one ballot.
  struct ballot_entry {
    slot_number decided_below = 1;
    int64_t time = 0;
  };

  /// Returns whether the leader that proposed the value has later reported its slot as decided.
  bool is_confirmed(slot_number slot, const accepted& value) const { return slot < ballots_.at(value.under).decided_below; }
  bool may_hide_a_value(const doubt& lost, size_t quorum) const;
  void find_divergence();
  void select_values(slot_number slot, std::vector<accepted>& values) const;

  disk& files_;
  std::vector<log_segments> logs_;
  std::map<std::string, size_t> names_; // Copies of one directory count as one voter.
  std::vector<log_damage> doubts_;
  std::vector<std::string> harmless_;
  std::map<slot_number, slot_entry> slots_;
  std::map<ballot, ballot_entry> ballots_;
  slot_number first_ = 1;
  slot_number decided_below_ = 1;
  std::vector<restore_gap> damage_;
  std::optional<restore_gap> divergence_;
};

} // namespace synod
