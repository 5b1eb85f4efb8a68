// The clients of a gateway that wait in a blocking command.
#pragma once

#include "synod/actors/role/digest.hpp"
#include "synod/apps/store/protocol/notification.hpp"
#include "synod/apps/store/protocol/store_contract.hpp"

#include <list>
#include <map>
#include <set>
#include <unordered_map>
#include <vector>

namespace synod {

/// Decides which waiting client tries its command again. Waiters are not replicated state, because each waiter of a dead node
/// would then swallow an element.
///
/// The waiters that compete for the elements of a key form a queue, in the order of their arrival. A notification gives the first
/// one a *turn*, even during its attempt. A waiter that was served passes its turn to the next four, so that n elements take
/// log(n) slots. Waking all would waste n attempts on one element. An unused turn goes back to the first waiter. A turn ends only
/// when an attempt has found nothing, after which the next element causes a new notification. The waiters of XREAD remove
/// nothing, so they all get a turn.
///
/// Bounds: `max_keys` for all waiting commands together. Only the first `max_turns` waiters of a queue compete at a time.
class waiters {
public:
  static constexpr size_t max_keys = 256u << 10;
  static constexpr size_t max_turns = 512;

  /// Call before the client's first attempt. Returns false, and does nothing, if there would be more than `max_keys`.
  bool add(uint64_t client, size_t database, const redis::wait_condition& condition);
  /// Does nothing if the client does not wait.
  void remove(uint64_t client);

  /// Wakes the waiters for a page of packed notifications. Each queue is visited at most twice.
  void wake_for(std::string_view packed);
  /// Without `name`, wakes the waiters of all keys with this hash.
  void wake(redis::key_ready ready, std::optional<std::string_view> name = std::nullopt);
  void wake_all();
  /// Wakes the waiters of XREADGROUP.
  void wake_groups();

  /// Returns whether the client should try again.
  bool is_woken(uint64_t client) const { return clients_.at(client).is_woken; }
  void begin_attempt(uint64_t client);
  enum class outcome { served, found_nothing, not_performed };
  /// An attempt that was not performed keeps the turn. After `served`, the caller must `remove` the client.
  void end_attempt(uint64_t client, outcome result);

  /// Returns whether a client waits for this key.
  bool has_key(size_t database, std::string_view key) const;
  /// Returns whether any waiter has a turn. If so, `take_ready` will return `client` when a turn has ended.
  bool watch_turns(uint64_t client);
  /// Returns the clients that can continue.
  std::vector<uint64_t> take_ready() { return std::exchange(ready_, {}); }

  bool empty() const { return clients_.empty(); }
  /// Returns the number of waiters that have found nothing at least once.
  size_t blocked() const { return blocked_; }

private:
  struct queue_name {
    redis::key_ready ready;
    std::string key{};
    size_t database = 0;
    std::optional<digest> group{}; // of its name, which may be long

    auto operator<=>(const queue_name&) const = default;
    bool is_shared() const { return ready.type == redis::value_type::stream && !group; }
  };
  struct queue_entry {
    uint64_t client;
    bool is_woken = false;      // since the last attempt began
    bool is_attempting = false; // the attempt in flight has this queue's turn
  };
  using queue_map = std::map<queue_name, std::list<queue_entry>>;
  struct waiter {
    std::vector<std::pair<queue_map::iterator, std::list<queue_entry>::iterator>> entries;
    bool is_woken = false;
    bool is_blocked = false;
    bool is_served = false;
  };

  void wake_queue(queue_map::value_type& queue);
  void wake_next_four(std::list<queue_entry>& queue);
  void give_turn(queue_entry& entry);
  void release_watchers();

  queue_map queues_; // none is empty
  std::unordered_map<uint64_t, waiter> clients_;
  std::set<uint64_t> with_turn_;
  std::set<uint64_t> watchers_;
  std::vector<uint64_t> ready_;
  size_t keys_ = 0;
  size_t blocked_ = 0;
};

} // namespace synod
