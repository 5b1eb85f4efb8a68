#include "synod/actors/node/transport/handshake_queue.hpp"

#include <arpa/inet.h>

#include <algorithm>

namespace synod {

namespace {

std::string network_of(const std::string& host) {
  in6_addr six{};
  if (::inet_pton(AF_INET6, host.c_str(), &six) != 1 || IN6_IS_ADDR_V4MAPPED(&six))
    return host;
  return {six.s6_addr, six.s6_addr + 8};
}

} // namespace

void handshake_queue::add(uint64_t id, const std::string& host, time_point now) {
  auto& added = entries_[id] = {network_of(host), now};
  hosts_[added.host].insert({now, id});
}

void handshake_queue::remove(uint64_t id) {
  set_waiting(id);
  auto removed = std::move(entries_.extract(id).mapped());
  auto& others = hosts_.at(removed.host);
  others.erase({removed.rank, id});
  if (others.empty())
    hosts_.erase(removed.host);
}

void handshake_queue::set_ready(uint64_t id) {
  ready_[entries_.at(id).host].insert(turn_of(id));
}

void handshake_queue::set_waiting(uint64_t id) {
  auto found = ready_.find(entries_.at(id).host);
  if (found != ready_.end() && found->second.erase(turn_of(id)) > 0 && found->second.empty())
    ready_.erase(found);
}

void handshake_queue::protect(uint64_t id, time_point until) {
  auto& changed = entries_.at(id);
  auto& ranks = hosts_.at(changed.host);
  ranks.erase({std::exchange(changed.rank, until), id});
  ranks.insert({until, id});
  changed.is_protected = true;
}

uint64_t handshake_queue::take_ready(order which) {
  auto next = ready_.upper_bound(last_served_);
  auto& [host, ids] = next == ready_.end() ? *ready_.begin() : *next;
  auto id = which == order::oldest ? ids.begin()->second : ids.rbegin()->second;
  last_served_ = host;
  set_waiting(id);
  return id;
}

handshake_queue::victim handshake_queue::next_victim() const {
  auto is_spared_longer = [](auto& a, auto& b) {
    return a.second.size() != b.second.size() ? a.second.size() < b.second.size() : *a.second.begin() > *b.second.begin();
  };
  auto& [host, ranks] = *std::max_element(hosts_.begin(), hosts_.end(), is_spared_longer);
  auto [rank, id] = *ranks.begin();
  auto ready = ready_.find(host);
  return {id, ready != ready_.end() && ready->second.contains(turn_of(id)) ? std::nullopt : std::optional{rank}};
}

} // namespace synod
