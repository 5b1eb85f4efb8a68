#include "stages.hpp"

#include "synod/messages/roles.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod::bench {

namespace {

double stage_microseconds(stages::clock::duration length) {
  return std::chrono::duration<double, std::micro>(length).count();
}

/// Returns the element at `index`, or null if it is missing or has another type.
template <class T>
const T* part(const caf::message& content, size_t index = 0) {
  return index < content.size() && content.match_element<T>(index) ? &content.get_as<T>(index) : nullptr;
}

} // namespace

stages::stages(const std::string& entry_stage, std::vector<node_id> nodes, size_t quorum_size, node_id entry_node)
  : nodes_{std::move(nodes)}, quorum_size_{quorum_size}, entry_node_{entry_node} {
  stages_ = {{entry_stage}, {"batch wait"}, {"propose"}};
  for (auto node : nodes_)
    stages_.push_back({fmt::format("durable at node {}", node)});
  stages_.push_back({"decide"});
  stages_.push_back({"apply"});
  stages_.push_back({"reply"});
}

void stages::begin() {
  std::lock_guard guard{mutex_};
  is_recording_ = true;
}

void stages::end() {
  std::lock_guard guard{mutex_};
  is_recording_ = false;
}

void stages::note(size_t which, clock::time_point from, clock::time_point to, uint64_t times) {
  if (!is_recording_ || from == clock::time_point{} || to < from)
    return;
  for (; times > 0; --times)
    stages_[which].times.add(stage_microseconds(to - from));
}

// -- clients ----------------------------------------------------------------------

void stages::to_client(caf::actor_id client, const caf::message& what) {
  auto now = clock::now();
  std::lock_guard guard{mutex_};
  if (what.size() == 2 && what.match_element<perform_atom>(0))
    pending_writes_[client].push_back(now);
  if (auto* replies = part<message<schema::CommandReplies>>(what)) {
    replied_at_[client] = now;
    note_replies(*replies, now);
  }
}

void stages::answered(caf::actor_id client, size_t count) {
  std::lock_guard guard{mutex_};
  note(reply(), replied_at_[client], clock::now(), count);
}

void stages::to_gateway(const caf::message& what) {
  auto now = clock::now();
  std::lock_guard guard{mutex_};
  auto* replies = part<message<schema::CommandReplies>>(what);
  gateways_responses_ = replies ? now : clock::time_point{};
  if (replies)
    note_replies(*replies, now);
}

void stages::to_gateways_sockets() {
  std::lock_guard guard{mutex_};
  gateways_responses_ = {};
  if (turn_ == clock::time_point{})
    turn_ = clock::now();
}

void stages::gateways_turn_ends() {
  std::lock_guard guard{mutex_};
  turn_ = {};
}

void stages::gateway_answers() {
  std::lock_guard guard{mutex_};
  note(reply(), gateways_responses_, clock::now());
}

void stages::note_replies(const message<schema::CommandReplies>& replies, clock::time_point now) {
  auto session = replies->getSession(), first = replies->getFirstCid(), end = first + replies->getReplyCount();
  for (auto i = requests_.lower_bound({session, 0});
       i != requests_.end() && i->first.first == session && i->first.second < end;) {
    auto& times = i->second;
    auto upto = std::min(end, times.end_cid);
    if (auto decided = slots_.find(times.slot); decided != slots_.end() && upto > times.next_cid)
      note(apply(), decided->second.at_replica, now, upto - times.next_cid);
    times.next_cid = std::max(times.next_cid, upto);
    i = times.next_cid == times.end_cid ? requests_.erase(i) : std::next(i);
  }
}

// -- slots ------------------------------------------------------------------------

void stages::to_replica(node_id node, const caf::message& what, caf::actor_id from) {
  auto now = clock::now();
  std::lock_guard guard{mutex_};
  if (auto* query = part<message<schema::Request>>(what); query && node == entry_node_ && (*query)->isCommands()) {
    auto commands = (*query)->getCommands();
    auto count = commands.getOperations().getCount();
    auto first = commands.getFirstCid();
    auto fresh = requests_.size() < max_slots
                 && requests_.try_emplace({commands.getSession(), first}, request{now, first, first + count}).second;
    if (auto waits = pending_writes_.find(from); !fresh) {
      return; // A retransmission, or too many requests are tracked.
    } else if (waits == pending_writes_.end()) {
      note(way_in, turn_, now, count);
    } else if (!waits->second.empty()) {
      note(way_in, waits->second.front(), now, count);
      waits->second.pop_front();
    }
  }
  if (auto* decided = part<message<schema::Pvalue>>(what, 1); decided && node == entry_node_) {
    auto found = slots_.find((*decided)->getSlot());
    if (found == slots_.end() || found->second.at_replica != clock::time_point{})
      return;
    found->second.at_replica = now;
    note(decide(), found->second.chosen, now);
    while (slots_.size() > max_slots)
      slots_.erase(slots_.begin());
  }
}

void stages::to_leader(const caf::message& what) {
  auto now = clock::now();
  std::lock_guard guard{mutex_};
  if (auto* proposed = part<message<schema::Pvalue>>(what, 1)) {
    auto [position, fresh] = slots_.try_emplace((*proposed)->getSlot());
    if (!fresh)
      return;
    position->second.at_leader = now;
    for (auto request : (*proposed)->getValue().getRequests()) {
      if (!request.isCommands())
        continue;
      auto commands = request.getCommands();
      auto found = requests_.find({commands.getSession(), commands.getFirstCid()});
      if (found == requests_.end())
        continue;
      found->second.slot = (*proposed)->getSlot();
      note(batch_wait, found->second.at_replica, now, found->second.end_cid - found->first.second);
    }
  }
  if (auto* accepted = part<message<schema::P2b>>(what))
    for (auto number : (*accepted)->getSlots()) {
      auto found = slots_.find(number);
      if (found == slots_.end())
        continue;
      auto& times = found->second;
      auto position = std::find(nodes_.begin(), nodes_.end(), (*accepted)->getAcceptor());
      if (position != nodes_.end())
        note(durable + static_cast<size_t>(position - nodes_.begin()), times.at_acceptor[*position], now);
      if (times.votes.insert((*accepted)->getAcceptor()).second && times.votes.size() == quorum_size_)
        times.chosen = now;
    }
}

void stages::to_acceptor(node_id node, const caf::message& what) {
  auto* request = part<message<schema::Pvalue>>(what, 1);
  if (!request)
    return;
  auto now = clock::now();
  std::lock_guard guard{mutex_};
  auto found = slots_.find((*request)->getSlot());
  if (found == slots_.end())
    return;
  if (found->second.at_acceptor.empty())
    note(propose, found->second.at_leader, now);
  found->second.at_acceptor.try_emplace(node, now);
}

std::vector<stages::stage> stages::measured() const {
  std::lock_guard guard{mutex_};
  std::vector<stage> all;
  for (auto& stage : stages_)
    if (stage.times.count() > 0)
      all.push_back(stage);
  return all;
}

} // namespace synod::bench
