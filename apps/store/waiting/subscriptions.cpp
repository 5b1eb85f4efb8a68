#include "synod/apps/store/waiting/subscriptions.hpp"

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/apps/store/protocol/redis_text.hpp"

#include <algorithm>

namespace synod {

// -- clients ------------------------------------------------------------------

bool subscriptions::has_space_for(arguments names) const {
  auto sum = bytes_;
  for (auto name : names)
    sum += name.size() + 2 * overhead_bytes;
  return sum <= max_bytes;
}

subscriptions::channel_map::iterator subscriptions::find_or_add(std::string key) {
  auto [found, is_new] = channels_.try_emplace(std::move(key));
  bytes_ += is_new ? found->first.size() + overhead_bytes : 0;
  return found;
}

void subscriptions::erase(channel_map::iterator unused) {
  changes_.erase(unused->second.change);
  bytes_ -= unused->first.size() + overhead_bytes;
  channels_.erase(unused);
}

void subscriptions::add(uint64_t client, channel_kind kind, std::string_view name, const position& from) {
  auto found = find_or_add(redis::channel_key(kind, name));
  if (!found->second.subscribers.try_emplace(client, from).second)
    return;
  clients_[client][static_cast<size_t>(kind)].insert(std::string_view{found->first}.substr(1));
  bytes_ += overhead_bytes;
  note_change(found);
}

void subscriptions::remove(uint64_t client, channel_kind kind, std::string_view name) {
  auto found = channels_.find(redis::channel_key(kind, name));
  if (found == channels_.end() || found->second.subscribers.erase(client) == 0)
    return;
  auto& names = clients_.at(client);
  names[static_cast<size_t>(kind)].erase(name);
  if (std::all_of(names.begin(), names.end(), [](auto& of_kind) { return of_kind.empty(); }))
    clients_.erase(client);
  bytes_ -= overhead_bytes;
  if (found->second.subscribers.empty() && !found->second.was_reported)
    erase(found);
  else
    note_change(found);
}

void subscriptions::remove_all(uint64_t client) {
  for (auto kind : {channel_kind::plain, channel_kind::pattern, channel_kind::shard})
    for (auto& name : names_of(client, kind))
      remove(client, kind, name);
}

std::vector<std::string> subscriptions::names_of(uint64_t client, channel_kind kind) const {
  auto found = clients_.find(client);
  if (found == clients_.end())
    return {};
  auto& names = found->second[static_cast<size_t>(kind)];
  return std::vector<std::string>(names.begin(), names.end());
}

size_t subscriptions::count_of(uint64_t client, channel_kind kind) const {
  auto found = clients_.find(client);
  return found == clients_.end() ? 0 : found->second[static_cast<size_t>(kind)].size();
}

std::vector<uint64_t> subscriptions::clients() const {
  std::vector<uint64_t> all;
  all.reserve(clients_.size());
  for (auto& [client, names] : clients_)
    all.push_back(client);
  std::sort(all.begin(), all.end());
  return all;
}

// -- delivery -----------------------------------------------------------------

bool subscriptions::deliver(const redis::published_message& message, const position& at, cursor& next, int64_t& work_left,
                            const std::function<void(const recipient&)>& use) const {
  constexpr int64_t step_work = 64, matching_work = 8;
  auto visit = [&](const channel_map::value_type& subscribed, std::optional<std::string_view> pattern, bool is_undecided) {
    auto& all = subscribed.second.subscribers;
    for (auto subscriber = all.lower_bound(subscribed.first == next.channel ? next.client : 0); subscriber != all.end();) {
      if (at > subscriber->second)
        use({subscriber->first, pattern, is_undecided});
      work_left -= step_work + static_cast<int64_t>(message.channel.size() + message.content.size() + subscribed.first.size());
      if (++subscriber != all.end() && work_left <= 0) {
        mark_rare<"gateway: a turn ends between the subscribers of a channel">();
        next = {subscribed.first, subscriber->first};
        return false;
      }
    }
    return true;
  };
  if (auto exact = channels_.find(redis::channel_key(message.kind, message.channel));
      exact != channels_.end() && exact->first >= next.channel && !visit(*exact, std::nullopt, false))
    return false;
  if (message.kind != channel_kind::plain)
    return true;
  for (auto entry = channels_.lower_bound(std::max(next.channel, redis::channel_key(channel_kind::pattern, "")));
       entry != channels_.end() && entry->first[0] == static_cast<char>(channel_kind::pattern); ++entry) {
    if (work_left <= 0) {
      next = {entry->first, entry->first == next.channel ? next.client : 0};
      return false;
    }
    auto pattern = std::string_view{entry->first}.substr(1);
    uint64_t allowed = 1024 + pattern.size() + 2 * message.channel.size()
                       + 30 * std::min(message.channel.size(), redis::max_channel_bytes),
             bytes_left = allowed;
    auto is_match = redis::matches(pattern, message.channel, bytes_left);
    work_left -= step_work + static_cast<int64_t>(allowed - bytes_left) * matching_work;
    if ((is_match || bytes_left == 0) && !visit(*entry, pattern, bytes_left == 0))
      return false;
  }
  return true;
}

// -- reports ------------------------------------------------------------------

void subscriptions::note_change(channel_map::iterator changed) {
  if (changed->second.change == 0)
    changes_.emplace_hint(changes_.end(), changed->second.change = ++last_change_, changed);
}

bool subscriptions::is_settled(uint64_t change) const {
  return has_failed_
         || ((changes_.empty() || changes_.begin()->first > change) && (!in_flight_ || in_flight_->first_change > change));
}

std::optional<std::vector<std::string>> subscriptions::next_report(time_point now) {
  constexpr size_t report_overhead_bytes = 256, change_overhead_bytes = 8;
  auto is_due = now >= renew_at_ ? !channels_.empty() : !changes_.empty() && !has_failed_;
  if (!is_due || in_flight_ || spent_bytes_ >= report_bytes_per_tick)
    return std::nullopt;
  in_flight_ = report{changes_.empty() ? UINT64_MAX : changes_.begin()->first, {}};
  std::vector<std::string> words{std::to_string(start_ & INT64_MAX)};
  spent_bytes_ += report_overhead_bytes;
  while (!changes_.empty() && (words.size() == 1 || spent_bytes_ < report_bytes_per_tick)) {
    auto changed = changes_.extract(changes_.begin()).mapped();
    auto& [key, subscribed] = *changed;
    words.insert(words.end(), {std::to_string(int{key[0]}), key.substr(1), std::to_string(subscribed.subscribers.size())});
    in_flight_->channels.push_back(key);
    spent_bytes_ += key.size() + change_overhead_bytes;
    subscribed.change = 0;
    subscribed.was_reported = true;
    if (subscribed.subscribers.empty())
      erase(changed);
  }
  return words;
}

/// A report has absolute numbers, so repeating one whose outcome is unknown does no harm.
void subscriptions::on_reported(std::optional<uint64_t> lease, time_point now) {
  auto reported = std::move(std::exchange(in_flight_, std::nullopt)->channels);
  has_failed_ = !lease;
  renew_at_ = now + renewal_interval;
  if (has_failed_ && !clients_.empty()) {
    for (auto& key : reported) {
      auto again = find_or_add(std::move(key));
      again->second.was_reported = true;
      note_change(again);
    }
  } else if (has_failed_) { // The lease will end. A report before that starts a new lease.
    ++start_;
    while (!channels_.empty())
      erase(channels_.begin());
  } else if (std::exchange(lease_, *lease) != *lease) { // The state machine knows only this report.
    std::sort(reported.begin(), reported.end());
    for (auto entry = channels_.begin(); entry != channels_.end(); ++entry)
      if (!std::binary_search(reported.begin(), reported.end(), entry->first))
        note_change(entry);
  }
}

} // namespace synod
