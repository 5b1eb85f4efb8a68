#include "synod/actors/replica/proposer.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/messages/batch.hpp"
#include "synod/messages/reminder.hpp"

#include <algorithm>
#include <utility>

namespace synod {

namespace {

// A batch of this size is proposed at once, so that nodes can process it while earlier slots wait for the disk.
constexpr size_t large_batch_bytes = 24 << 10;
// The newest sample has a weight of 1/8 in the smoothed decision time.
constexpr int decision_time_memory = 8;

constexpr std::chrono::milliseconds first_proposal_pause{300}; // until the reminder of a proposal
constexpr std::chrono::milliseconds last_proposal_pause{1200};

// Estimated overhead of a message, in addition to its requests.
constexpr size_t pvalue_bytes = 136;
constexpr size_t pointer_bytes = 8;

uint64_t commands_in(const std::vector<proposer::request>& batch) {
  uint64_t count = 0;
  for (auto& request : batch)
    count += request->isCommands() ? request->getCommands().getOperations().getCount() : 0;
  return count;
}

} // namespace

bool proposer::may_propose(time_point now) {
  auto is_large = requests_.queued_bytes() >= std::min(large_batch_bytes, limits_.batch_limit_bytes);
  if (in_flight() == 0)
    return requests_.queued() == 0 || is_large || !gathering_.delays(requests_.arrived_commands(), now);
  if (in_flight() >= limits_.window || requests_.queued() == 0)
    return false;
  return is_large || now - proposed_ >= max_wait;
}

std::optional<proposer::time_point> proposer::next_proposal_time() const {
  if (requests_.queued() == 0 || in_flight() >= limits_.window)
    return std::nullopt;
  return in_flight() == 0 ? gathering_.until() : proposed_ + max_wait;
}

message<schema::Pvalue> proposer::propose(const replica_view& current, bool even_empty) {
  auto slot_out = current.performed.slot_out();
  auto& members = current.performed.members();
  skip_to(std::max(slot_out, current.decided_below));
  waiting_since_ = requests_.queued() == 0 ? std::nullopt : std::optional{waiting_since_.value_or(current.now)};
  auto fills = slot_in_ < members.latest_from() || current.should_fill_window;
  even_empty |= fills;
  if ((requests_.queued() == 0 && !even_empty) || (!may_propose(current.now) && !fills))
    return {};
  while (current.decisions.contains(slot_in_) || proposals_.contains(slot_in_))
    ++slot_in_;
  if (slot_in_ >= slot_out + limits_.window)
    return {};
  // An earlier slot may have set a lower version, which the version for a new cluster must not raise.
  if (!current.performed.state().version.is_set() && slot_in_ != slot_out)
    return {};
  auto batch = take_batch(current.now);
  if (batch.empty() && !even_empty)
    return {};
  auto pvalue = form_batch(batch, current);
  proposals_.insert_or_assign(
    slot_in_, proposal{pvalue, current.now, backoff{first_proposal_pause, last_proposal_pause}, commands_in(batch)});
  check_invariant(last_proposed() < slot_out + limits_.window, "R5", "slot {} is proposed with slot_out {} and WINDOW {}",
                  last_proposed(), slot_out, limits_.window);
  ++slot_in_;
  proposed_ = current.now;
  gathering_.on_proposed(requests_.arrived_commands());
  if (auto since = std::exchange(waiting_since_, std::nullopt))
    batching_times_.add(current.now - *since);
  return pvalue;
}

/// Removes as many requests from the queue as fit into one batch.
std::vector<proposer::request> proposer::take_batch(time_point now) {
  std::vector<request> batch;
  batch.reserve(std::min(requests_.queued(), limits_.batch_limit_requests));
  size_t bytes = 0;
  while (auto* next = requests_.next()) {
    bytes += next->size_bytes();
    // A configuration gets a slot of its own, because leaders accept nothing else while disks are full.
    auto would_mix = !batch.empty() && ((*next)->isConfiguration() || batch.front()->isConfiguration());
    if (would_mix || batch.size() == limits_.batch_limit_requests || (!batch.empty() && bytes > limits_.batch_limit_bytes))
      break;
    batch.push_back(requests_.take(slot_in_, now));
  }
  return batch;
}

/// Builds the pvalue for slot_in. An empty batch only advances log time or fills a slot.
message<schema::Pvalue> proposer::form_batch(const std::vector<request>& batch, const replica_view& current) const {
  auto bytes = pvalue_bytes;
  for (auto& request : batch)
    bytes += request.size_bytes() + pointer_bytes;
  builder<schema::Pvalue> pvalue{bytes};
  write(current.active, pvalue->initBallot()); // Saves the leader from copying the message to set its ballot.
  pvalue->setSlot(slot_in_);
  pvalue->setDecidedBelow(current.performed.slot_out()); // R2
  pvalue->setConfiguration(current.performed.members().for_slot(slot_in_).number());
  pvalue->setProposer(current.self);
  auto value = pvalue->initValue();
  value.setTime(current.time);
  current.version.write(value);
  current.engine.write(value);
  current.key_for_hashes.write(value);
  value.setMemoryBytes(current.memory_bytes);
  value.setEra(current.era);
  value.setComparison(current.comparison);
  auto list = value.initRequests(static_cast<unsigned>(batch.size()));
  for (unsigned i = 0; i < list.size(); ++i)
    list.setWithCaveats(i, *batch[i]);
  return pvalue.finish();
}

void proposer::sent(slot_number slot, time_point now) {
  if (auto mine = proposals_.find(slot); mine != proposals_.end()) {
    mine->second.sent = true;
    mine->second.copy = ++copies_;
    mine->second.since = now; // Measure from the last send, so that a lost message does not distort the decision time.
    mine->second.retry.reset();
    mine->second.retry.tried(now);
  }
}

std::vector<message<schema::Pvalue>> proposer::unsent() const {
  std::vector<message<schema::Pvalue>> found;
  for (auto& [slot, mine] : proposals_)
    if (!mine.sent)
      found.push_back(mine.pvalue);
  return found;
}

std::vector<message<schema::Reminder>> proposer::take_reminders(time_point now) {
  std::vector<message<schema::Reminder>> due;
  for (auto& [slot, mine] : proposals_)
    if (mine.sent && mine.retry.due(now)) {
      mine.retry.tried(now);
      due.push_back(reminder_of(mine.pvalue, mine.copy));
    }
  return due;
}

bool proposer::on_resend(schema::Reminder::Reader reminder) {
  auto mine = reminder.isPvalue() ? proposals_.find(reminder.getPvalue().getSlot()) : proposals_.end();
  return mine != proposals_.end() && mine->second.copy == reminder.getCopy() && std::exchange(mine->second.sent, false);
}

void proposer::on_decided(const message<schema::Pvalue>& decided, time_point now) {
  skip_to(decided->getSlot() + 1);
  auto found = proposals_.find(decided->getSlot());
  if (found == proposals_.end())
    return;
  auto mine = std::move(found->second);
  proposals_.erase(found);
  auto took = std::chrono::duration_cast<std::chrono::microseconds>(now - mine.since);
  decision_times_.add(now - mine.since);
  decision_time_ += (took - decision_time_) / decision_time_memory;
  if (mine.pvalue.content() == decided.content() || same_value(mine.pvalue->getValue(), decided->getValue())) {
    if (in_flight() == 0)
      gathering_.on_decided(mine.commands, requests_.arrived_commands(), decision_time_, now);
    return;
  }
  ++collisions_;
  requests_.on_lost(mine.pvalue);
}

void proposer::jump_to(slot_number slot_out) {
  proposals_.erase(proposals_.begin(), proposals_.lower_bound(slot_out));
  skip_to(slot_out);
}

void proposer::restart(slot_number free_slot) {
  slot_in_ = free_slot;
  waiting_since_.reset();
  proposals_.clear();
}

} // namespace synod
