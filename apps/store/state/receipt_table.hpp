// Popped elements that may not have reached their clients.
#pragma once

#include "synod/apps/store/collections/trees.hpp"
#include "synod/apps/store/state/work_budget.hpp"

namespace synod::redis {

/// The elements of one pop, and where they came from.
struct receipt {
  size_t database;
  bool is_left;
  std::string_view key;
  /// With `is_packed`, a `packer::text` for each element, in the order of the pop. A member of a sorted set is its `order_key`.
  /// Otherwise one element of a list, as before version 4 of the store.
  std::string_view elements;
  bool is_packed = false;
  value_type type = value_type::list;
  bool is_job = true;
  int64_t expires = 0; ///< the key's deadline at the pop, or 0
};

/// The receipts of all sessions, and the setting synod-receipt-keys. A gateway *confirms* a receipt when its client has the
/// element. Otherwise the element *returns* to its key. A timer would either repeat long jobs or confirm lost ones.
///
/// When a session ends, its *jobs* return. Any other element may be the token of a mutex, which a client holds. Its receipt
/// becomes an *orphan*: it waits for its gateway, which may only be cut off, and is dropped if that gateway never settles it.
///
/// A single tree holds all of this, so a copy takes constant time. Views are valid until the table changes.
///
/// Bounds: `max_count` and `max_bytes` for each session, which limit the time of its end, and for all orphans together. All
/// receipts count towards maxmemory.
class receipt_table {
public:
  static constexpr size_t max_count = 65536;
  static constexpr size_t max_bytes = 256u << 20;
  /// Replaces `max_bytes` for a pop of several elements, because each of them takes time to return.
  static constexpr size_t max_bytes_for_several = 16u << 20;
  static constexpr size_t max_pattern_bytes = 4096;
  /// The log time for which orphans stay after the latest of them has arrived.
  static constexpr int64_t orphan_lifetime_ms = 600'000;
  /// The session id under which orphans are stored.
  static constexpr uint64_t no_session = UINT64_MAX - 1;
  /// The keys of Sidekiq, RQ and Celery, and the word for the JSON of Sidekiq and Celery under any key.
  static constexpr std::string_view default_patterns = "queue:* rq:queue:* celery* @json-jobs";

  struct id {
    uint64_t session;
    uint64_t number; ///< chosen by the gateway; increases with each pop, and differs between gateways
  };

  /// Returns the patterns, separated by spaces, or `nullopt` if they are not set.
  std::optional<std::string_view> patterns() const;
  void set_patterns(std::optional<std::string_view> all, tree_garbage& garbage);
  /// Returns whether the key matches a pattern that is set. Pays for the matching.
  bool covers(std::string_view key, work_budget& budget) const;
  /// Returns whether a packed receipt holds a job, according to the patterns or their default. Pays for the matching.
  bool recognizes_job(const receipt& popped, work_budget& budget) const;

  bool has_space_for(uint64_t session, size_t limit_bytes = max_bytes) const;
  void add(id name, const receipt& added, tree_garbage& garbage);
  std::optional<receipt> find(id name) const;
  /// Returns the session's receipt with the highest number, or `nullopt` if it has none.
  std::optional<id> latest_of(uint64_t session) const;
  void erase(id name, tree_garbage& garbage);
  void erase_database(size_t database, tree_garbage& garbage);

  /// Does nothing if the orphans are at their bounds.
  void add_orphan(uint64_t number, const receipt& added, int64_t now, tree_garbage& garbage);
  /// Returns the log time at which `expire_orphans` drops them, or `nullopt`.
  std::optional<int64_t> next_deadline() const;
  void expire_orphans(int64_t now, tree_garbage& garbage);

  /// Returns the number of receipts without the orphans.
  size_t size() const { return first_rank(no_session) - first_rank(0); }
  const tree& items() const { return items_; }
  void restore(tree items) { items_ = std::move(items); }

  // Statistics of this replica.
  uint64_t returned = 0;
  uint64_t dropped = 0; ///< could not return, because their keys had another type

private:
  size_t first_rank(uint64_t session) const;
  void erase_item(std::string_view key, tree_garbage& garbage);

  tree items_; // the patterns and the orphans' deadline, if any, and then the receipts by id
};

} // namespace synod::redis
