#include "synod/actors/client/replica_selector.hpp"

#include "synod/actors/role/flow/transfer_watch.hpp"
#include "synod/messages/status.hpp"

#include <algorithm>

namespace synod {

bool replica_selector::renew(const typed_peer<replica_actor>& change) {
  latencies_.forget(change.node);
  stopping_.erase(change.node);
  if (change.handle)
    connected_[change.node] = change.handle;
  else
    connected_.erase(change.node);
  if (!current_ || change.node != node_)
    return false;
  current_ = nullptr;
  return true;
}

const char* replica_selector::choose() {
  if (!has_local() || avoids(local_node_))
    return choose_next();
  latencies_.forget_samples(node_);
  std::tie(node_, current_) = *connected_.find(local_node_);
  return "the local replica is preferred";
}

const char* replica_selector::choose_next() {
  auto wanted = faster();
  latencies_.forget_samples(node_); // Old samples must not lead back to a replica that has failed since.
  if (connected_.empty())
    return nullptr;
  do {
    auto next = wanted ? connected_.find(*wanted) : connected_.upper_bound(node_);
    std::tie(node_, current_) = next == connected_.end() ? *connected_.begin() : *next;
  } while (has_healthier());
  return wanted ? "it answers faster" : "it is the next connected replica";
}

void replica_selector::choose_after_timeout() {
  auto leading = connected_.find(health_ && is_local() ? health_->getLastLeader() : node_);
  if (leading == connected_.end() || leading->first == node_ || avoids(leading->first))
    choose_next();
  else
    std::tie(node_, current_) = *leading;
}

const char* replica_selector::reason_to_leave() const {
  if (must_leave())
    return "the replica is quarantined, has lost the leader, or does not answer";
  if (has_healthier())
    return is_slow(node_) ? "the replica lags" : "the node of the replica is about to stop";
  return faster() ? "another replica answers faster" : nullptr;
}

bool replica_selector::must_leave() const {
  return has_healthier() && is_useless(node_);
}

bool replica_selector::is_useless(node_id replica) const {
  return health_ && lists_node(health_->getUnusableReplicas(), replica);
}

bool replica_selector::is_slow(node_id replica) const {
  return behind_ == replica || (health_ && lists_node(health_->getSlowReplicas(), replica));
}

bool replica_selector::avoids(node_id replica) const {
  return is_useless(replica) || is_slow(replica) || stopping_.contains(replica)
         || (health_ && lists_node(health_->getStoppingReplicas(), replica));
}

/// Returns whether the current replica is avoided and another one is not.
bool replica_selector::has_healthier() const {
  return current_ && avoids(node_) && std::ranges::any_of(connected_, [this](auto& other) { return !avoids(other.first); });
}

/// Returns a usable replica that is clearly faster than the one that was chosen last, or `nullopt`.
std::optional<node_id> replica_selector::faster() const {
  auto found = has_local() ? std::nullopt : latencies_.faster_than(node_);
  return found && !avoids(*found) ? found : std::nullopt;
}

message<schema::Query> replica_selector::make_probe(uint64_t number) {
  builder<schema::Query> probe;
  probe->setNumber(number);
  operation_writer versions;
  versions.versions({""});
  versions.write(probe->initOperations());
  return probe.finish();
}

std::vector<replica_actor> replica_selector::start_latency_probes(time_point now) {
  if (health_ && lists_node(health_->getWorkingReplicas(), node_))
    latencies_.forget_samples(node_); // A long command is no lasting difference.
  std::vector<replica_actor> due;
  for (auto& [id, replica] : connected_)
    if (!has_local() && size() > 1 && latencies_.start_probe(id, now))
      due.push_back(replica);
  return due;
}

void replica_selector::on_latency_probe(const caf::strong_actor_ptr& sender, schema::QueryReplies::Reader replies,
                                        time_point now) {
  for (auto& [id, replica] : connected_)
    if (!replies.getRefused() && caf::actor_cast<caf::strong_actor_ptr>(replica) == sender)
      latencies_.on_answer(id, now);
}

void replica_selector::note_transfer(uint64_t bytes) {
  if (transfer_watch::is_large(bytes))
    latencies_.forget_samples(node_);
}

} // namespace synod
