// The writes that a database has not committed.
#pragma once

#include "synod/actors/role/machine/machine_context.hpp"
#include "synod/messages/hash_key.hpp"
#include "synod/messages/operations.hpp"

#include <string>
#include <vector>

namespace synod {

/// Keeps the successful writes since the last commit, so that they can be performed again after `transaction_lost`. A restart
/// would replay them too, but each mistake of a client would then stop all nodes.
///
/// Bound: the commands between two commits, see `commit_schedule`.
class redo_log {
public:
  /// The input of a write's `step`.
  struct circumstances {
    int64_t now;
    position last;
    uint16_t version;
    uint64_t writes; ///< counts within the batch
    uint16_t rules = 1;
    hash_key secret{};
  };
  /// The sink publishes nothing, and returns the positions that the write's notifications already have.
  using performer = std::function<void(arguments command, const circumstances& at, notification_sink& sink)>;

  /// Copies a write, and the positions of its notifications.
  void add(arguments command, const circumstances& at, std::vector<position> emitted);
  size_t size() const { return writes_.size(); }
  /// Drops all writes except the first `count`.
  void truncate(size_t count);
  void clear();
  /// Calls `perform` for each write, in order.
  void repeat(const performer& perform) const;

private:
  struct write {
    circumstances at;
    size_t words;
    std::vector<position> emitted;
  };

  std::vector<write> writes_;
  std::vector<size_t> word_sizes_;
  std::string words_;
};

} // namespace synod
