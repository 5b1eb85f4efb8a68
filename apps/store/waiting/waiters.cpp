#include "synod/apps/store/waiting/waiters.hpp"

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"

namespace synod {

bool waiters::add(uint64_t client, size_t database, const redis::wait_condition& condition) {
  if (keys_ + condition.keys.size() > max_keys)
    return false;
  auto& added = clients_[client];
  auto group = condition.group ? std::optional{sha256(*condition.group)} : std::nullopt;
  for (auto key : condition.keys) {
    auto is_feed = key == redis::change_feed_key && condition.type == redis::value_type::stream;
    auto index = is_feed ? 0 : database;
    auto queue =
      queues_.try_emplace({{redis::waited_key(index, key), condition.type}, redis::ready_key_name::of(key), index, group}).first;
    if (auto& entries = queue->second; entries.empty() || entries.back().client != client) // A command may repeat a key.
      added.entries.emplace_back(queue, entries.insert(entries.end(), {client}));
  }
  keys_ += added.entries.size();
  return true;
}

void waiters::remove(uint64_t client) {
  watchers_.erase(client);
  auto removed = clients_.extract(client);
  if (!removed)
    return;
  keys_ -= removed.mapped().entries.size();
  if (removed.mapped().is_blocked)
    --blocked_;
  for (auto [queue, entry] : removed.mapped().entries) {
    auto has_used_turn = entry->is_attempting && removed.mapped().is_served;
    auto has_unused_turn = entry->is_woken || (entry->is_attempting && !has_used_turn);
    queue->second.erase(entry);
    if (has_unused_turn && !queue->first.is_shared())
      wake_queue(*queue);
    if (has_used_turn && !queue->first.is_shared())
      wake_next_four(queue->second);
    if (queue->second.empty())
      queues_.erase(queue);
  }
  if (with_turn_.erase(client) > 0)
    release_watchers();
}

// -- turns --------------------------------------------------------------------

void waiters::wake_for(std::string_view packed) {
  std::optional<std::string_view> name; // in the previous notification
  std::set<std::pair<redis::key_ready, decltype(name)>> seen;
  auto has_flushed = false;
  while (auto next = empty() ? std::nullopt : packed_notification::take_from(packed)) {
    auto decoded = redis::decode_wake_up(next->content);
    if (auto* ready = std::get_if<redis::key_ready>(&decoded); ready && seen.emplace(*ready, name).second)
      wake(*ready, name);
    auto* named = std::get_if<redis::ready_key_name>(&decoded);
    name = named ? std::optional{named->key} : std::nullopt;
    has_flushed |= std::holds_alternative<redis::keys_flushed>(decoded);
  }
  mark_rare<"gateway: a flush wakes waiters">(has_flushed);
  if (has_flushed)
    wake_groups();
}

void waiters::wake(redis::key_ready ready, std::optional<std::string_view> name) {
  for (auto next = queues_.lower_bound({ready, std::string{name.value_or("")}});
       next != queues_.end() && next->first.ready == ready && (!name || next->first.key == name); ++next)
    wake_queue(*next);
}

void waiters::wake_all() {
  for (auto& queue : queues_)
    wake_queue(queue);
}

void waiters::wake_groups() {
  for (auto& queue : queues_)
    if (queue.first.group)
      wake_queue(queue);
}

void waiters::wake_queue(queue_map::value_type& queue) {
  for (auto& entry : queue.second) {
    give_turn(entry);
    if (!queue.first.is_shared())
      return;
  }
}

void waiters::wake_next_four(std::list<queue_entry>& queue) {
  size_t visited = 0, woken = 0;
  for (auto next = queue.begin(); next != queue.end() && woken < 4 && visited < max_turns; ++next, ++visited)
    if (!next->is_woken && !next->is_attempting) {
      give_turn(*next);
      ++woken;
    }
}

void waiters::give_turn(queue_entry& entry) {
  entry.is_woken = true;
  if (!std::exchange(clients_.at(entry.client).is_woken, true)) {
    with_turn_.insert(entry.client);
    ready_.push_back(entry.client);
  }
}

void waiters::begin_attempt(uint64_t client) {
  auto& attempting = clients_.at(client);
  attempting.is_woken = false;
  for (auto [queue, entry] : attempting.entries)
    entry->is_attempting = std::exchange(entry->is_woken, false);
}

void waiters::end_attempt(uint64_t client, outcome result) {
  auto keeps_turn = result == outcome::not_performed;
  auto& attempting = clients_.at(client);
  attempting.is_served = result == outcome::served;
  if (attempting.is_served)
    return;
  if (!std::exchange(attempting.is_blocked, true))
    ++blocked_;
  attempting.is_woken |= keeps_turn;
  for (auto [queue, entry] : attempting.entries)
    entry->is_woken |= std::exchange(entry->is_attempting, false) && keeps_turn;
  if (!attempting.is_woken && with_turn_.erase(client) > 0)
    release_watchers();
}

// -- clients that have fed a waiter -------------------------------------------

bool waiters::has_key(size_t database, std::string_view key) const {
  auto hash = redis::waited_key(database, key);
  auto found = queues_.lower_bound({{hash, {}}});
  return found != queues_.end() && found->first.ready.key == hash;
}

bool waiters::watch_turns(uint64_t client) {
  if (!with_turn_.empty())
    watchers_.insert(client);
  return !with_turn_.empty();
}

void waiters::release_watchers() {
  ready_.insert(ready_.end(), watchers_.begin(), watchers_.end());
  watchers_.clear();
}

} // namespace synod
