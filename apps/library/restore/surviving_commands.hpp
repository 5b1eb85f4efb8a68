// Decides which commands of the surviving slots a restored cluster performs.
#pragma once

#include "synod/actors/replica/state/session_table.hpp"
#include "synod/apps/library/restore/surviving_slots.hpp"

#include <map>
#include <vector>

namespace synod {

/// The place of a request in the log: slot * max_requests + index. A session's id is the position of its opening.
using request_position = uint64_t;

/// Selects each command of the surviving slots once, in the order of its session. Replicas cannot do this, because they skip all
/// commands of a session whose opening or whose previous command is missing.
///
/// - A command takes the first position that has it and that is not before its predecessor's. Without such a position, the
///   command follows its predecessor directly. Overtaken slots are the last choice.
/// - A missing opening and missing cids are gaps. The later commands of the session are selected.
/// - Commands after the end of their session are skipped. A session has ended if the snapshot lacks it, if a surviving slot
///   closes or replaces it, or if it is idle for its lifetime in consecutive trusted slots. Other slots may have kept it alive.
/// - Commands that a fence has skipped are left out, because the next session has repeated them. A fence does not count for
/// values
///   of lower ballots, which may belong to the other history of a diverged cluster.
/// - Sessions of the two histories of a diverged cluster count as one session if their ids are equal.
///
/// Memory: about 70 bytes per request.
class surviving_commands {
public:
  /// The state before the first slot.
  struct start {
    const session_table& sessions;
    slot_number slot;
    int64_t log_time;
    int64_t lifetime_ms;
  };

  /// Consecutive commands of one request.
  struct piece {
    request_position source;
    request_position target; ///< at least `source`
    uint32_t offset;         ///< of the first command among the request's operations
    uint32_t count;
  };

  struct selection {
    std::vector<piece> pieces; ///< those of a session are in the order of their cids
    std::vector<restore_gap> gaps;
    uint64_t performed = 0; ///< commands; a transaction counts as one
    uint64_t skipped = 0;   ///< duplicates, and commands of sessions that had ended
    uint64_t watching = 0;  ///< performed transactions that depend on the versions of keys
  };

  explicit surviving_commands(const start& state);

  /// Adds the next slot that has a pvalue.
  void add(const surviving_slot& slot);
  /// Call it once, after all slots of `slots` were added.
  selection select(const surviving_slots& slots);

private:
  enum class effect : uint8_t { none, command, watching };

  /// Consecutive operations of one request that have the same kind of effect.
  struct run {
    request_position position;
    uint64_t first_cid;
    uint32_t offset;
    uint32_t count;
    effect what;
    bool is_overtaken;
  };

  struct session {
    static constexpr int64_t open = INT64_MAX, ended = -1;

    uint64_t next_cid = 1;         // in the snapshot
    uint64_t performed_below = 1;  // the old replicas have certainly performed the lower cids
    uint64_t end_cid = UINT64_MAX; // after the command that closes the session
    int64_t used = 0;
    int64_t accepts_until = open; // requests in batches with a later time are skipped
    bool has_opening = false;
    bool is_restored = false; // an earlier restore has written the session, and has reported its gaps
    std::optional<ballot> fenced_under{};
    std::vector<run> runs{};
  };

  struct closing {
    uint64_t session;
    bool only_fences;
  };

  session& session_of(uint64_t id);
  void confirm_closings(schema::Pvalue::Reader later);
  void expire(const surviving_slot& slot);
  void add_commands(schema::Commands::Reader commands, request_position position, schema::Pvalue::Reader value,
                    const surviving_slot& slot);
  void select(uint64_t id, session& from, selection& to) const;

  std::map<uint64_t, session> sessions_;
  slot_number first_;
  slot_number next_;
  uint64_t commands_ = 0;
  // expiry, as in `session_table`
  int64_t lifetime_ms_;
  int64_t log_time_;
  int64_t expired_at_;
  bool follows_doubt_ = false;           // a slot was lost or not trusted since `log_time_` was last set
  std::optional<int64_t> doubt_until_{}; // the log time after the latest such slot
  std::map<ballot, std::multimap<slot_number, closing>> closings_; // the unconfirmed ones
};

} // namespace synod
