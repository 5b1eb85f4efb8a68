// Recovers accepted pvalues from the logs of surviving acceptors.
#pragma once

#include "synod/actors/acceptor/log/segments.hpp"
#include "synod/actors/role/progress.hpp"
#include "synod/messages/message.hpp"

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

namespace synod {

/// Reads the acceptor logs of stopped nodes and builds the log of a new cluster's only acceptor. Each slot gets its pvalue with
/// the highest ballot. If too few logs survive for a quorum, they cannot prove which pvalues were decided. The new log therefore
/// treats every surviving pvalue as decided, and every slot without one as lost. The source logs are never changed.
///
/// Memory: about 150 bytes per slot.
class surviving_slots {
public:
  struct source {
    std::filesystem::path data_directory;
    std::string cluster;
    std::string node;
  };

  /// [first, end)
  struct range {
    slot_number first;
    slot_number end;
  };

  explicit surviving_slots(disk& files) : files_{files} {}

  /// Reads a whole log. Blocks.
  caf::error add(const source& from, progress reading);
  /// Drops the slots below `first`: a snapshot contains their effects.
  void drop_before(slot_number first);

  size_t size() const { return slots_.size(); }
  bool has(slot_number slot) const { return slots_.contains(slot); }
  /// Returns the first slot with a pvalue, or `nullopt` if there is none.
  std::optional<slot_number> first() const { return slots_.empty() ? std::nullopt : std::optional{slots_.begin()->first}; }
  slot_number end() const { return slots_.empty() ? first_ : slots_.rbegin()->first + 1; }
  /// Returns the ranges of lost slots before the last slot with a pvalue.
  std::vector<range> gaps() const;

  struct options {
    node_id node;                      ///< of the new acceptor
    uint64_t configuration;            ///< number of the new cluster's first configuration
    slot_number first;                 ///< first slot of the new log
    std::optional<slot_number> failed; ///< `--fail-slot`: the commands of this slot crash replicas, and are marked as failed
  };
  using append = std::function<caf::error(const message<schema::Pvalue>&)>;
  /// Passes the new log's pvalues to `append`, one per slot, in order. Membership changes of the old cluster become empty
  /// requests. Commands whose predecessors are lost are marked (schema::Operations::Lost), so that replicas execute them. Blocks.
  caf::error restore(const options& opts, const append& to, const progress& writing);

private:
  struct location {
    ballot under;
    size_t log = 0; // in logs_
    record_position where;
  };
  struct commands {
    slot_number slot;
    uint64_t first_cid;
    uint64_t end_cid;
  };

  using visitor = std::function<caf::error(slot_number, const message<schema::Pvalue>&)>;
  caf::error for_each(slot_number first, const visitor& visit) const;
  caf::error find_late_commands();
  message<schema::Pvalue> restored(slot_number slot, const message<schema::Pvalue>& from, const options& opts);
  void flag_lost_predecessors(schema::Commands::Builder target, slot_number slot);
  bool is_lost(slot_number slot) const { return slot >= first_ && slot < end() && !has(slot); }

  disk& files_;
  std::vector<log_segments> logs_;
  std::map<slot_number, location> slots_;
  slot_number first_ = 1;
  std::optional<slot_number> first_lost_;
  std::unordered_map<uint64_t, std::vector<commands>> late_; // by session: decided after commands with higher cids
  std::unordered_map<uint64_t, uint64_t> next_cids_;         // by session: the next cid that replicas will execute
};

} // namespace synod
