#include "synod/actors/transport/handshake_queue.hpp"

#include <arpa/inet.h>

#include <algorithm>
#include <optional>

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
  auto& of = hosts_[added.host];
  of.ranks.insert({now, id});
  of.is_known = known_.contains(added.host);
}

void handshake_queue::remove(uint64_t id) {
  set_waiting(id);
  auto removed = std::move(entries_.extract(id).mapped());
  auto& others = hosts_.at(removed.host).ranks;
  others.erase({removed.rank, id});
  if (others.empty())
    hosts_.erase(removed.host);
}

void handshake_queue::set_ready(uint64_t id) {
  auto& changed = entries_.at(id);
  (changed.is_protected ? protected_ready_ : ready_[changed.host]).insert(id);
}

void handshake_queue::set_waiting(uint64_t id) {
  protected_ready_.erase(id);
  auto found = ready_.find(entries_.at(id).host);
  if (found != ready_.end() && found->second.erase(id) > 0 && found->second.empty())
    ready_.erase(found);
}

void handshake_queue::protect(uint64_t id, time_point until) {
  auto& changed = entries_.at(id);
  auto& ranks = hosts_.at(changed.host).ranks;
  ranks.erase({std::exchange(changed.rank, until), id});
  ranks.insert({until, id});
  changed.is_protected = true;
}

void handshake_queue::set_known(const std::string& host) {
  auto added = known_.insert(network_of(host)).first;
  if (known_.size() > max_known_hosts)
    known_.erase(std::next(added) == known_.end() ? known_.begin() : std::next(added));
}

uint64_t handshake_queue::take_ready(order which) {
  auto id = has_protected_ready() ? *protected_ready_.begin() : choose(which);
  set_waiting(id);
  return id;
}

uint64_t handshake_queue::choose(order which) {
  std::optional<uint64_t> newest;
  if (which != order::in_turn)
    for (auto& [host, ids] : ready_)
      if (which == order::newest || known_.contains(host))
        newest = std::max(newest, std::optional{*ids.rbegin()});
  if (newest)
    return *newest;
  auto next = ready_.upper_bound(last_served_);
  auto& [host, ids] = next == ready_.end() ? *ready_.begin() : *next;
  last_served_ = host;
  return *ids.begin();
}

uint64_t handshake_queue::next_victim() const {
  constexpr size_t spared_of_known_host = 8;
  auto excess = [](const host_entry& of) {
    return of.ranks.size() - std::min(of.ranks.size(), of.is_known ? spared_of_known_host : 0);
  };
  auto is_spared_longer = [&](auto& a, auto& b) {
    return excess(a.second) != excess(b.second) ? excess(a.second) < excess(b.second)
                                                : *a.second.ranks.begin() > *b.second.ranks.begin();
  };
  return std::max_element(hosts_.begin(), hosts_.end(), is_spared_longer)->second.ranks.begin()->second;
}

} // namespace synod
