#include "synod/actors/redis/gateway/master_choice.hpp"

#include "synod/messages/facts.hpp"

#include <algorithm>
#include <utility>

namespace synod {

void master_choice::on_health(schema::Health::Reader health) {
  auto was_candidate = std::exchange(is_candidate_, why_unready(health).empty() || (is_candidate_ && health.getIsBusy()));
  if (auto reported = health.getLastLeader(); reported != 0 && std::exchange(leader_, reported) != reported) {
    stable_rounds_ = 0;
    for (auto& [node, other] : others_) // A claim from before the election would bring the old master back without a delay.
      other.names_itself = false;
  }
  may_be_replaced_ = followed_ == self_.node && (may_be_replaced_ || health.getIsCutOff());
  if (health.hasRound())
    count_round(health.getRound());
  // During a cut of this node, and for one round after it, the old master only seems to be gone.
  if ((was_candidate && counts_silence_) || followed_ == 0)
    follow_leader();
}

void master_choice::add(const candidate& other, bool names_itself) {
  others_[other.node] = {other, names_itself};
  if (!names_itself)
    return;
  // The successor may not lead any longer. This gateway would then name itself until the next move, which can take minutes.
  if (may_be_replaced_ && followed_ == self_.node && leader_ != self_.node)
    followed_ = other.node;
  follow_leader();
}

void master_choice::follow_leader() {
  constexpr unsigned suspicious_rounds = 2; // shorter than an election
  if (followed_ == leader_)
    return;
  auto old = others_.find(followed_), next = others_.find(leader_);
  auto old_works =
    followed_ == self_.node || (old != others_.end() && (old->second.silent_rounds < suspicious_rounds || !counts_silence_));
  // If the leader's node is no candidate, each gateway waits by itself.
  auto is_due = next != others_.end() ? next->second.names_itself : stable_rounds_ >= delay_rounds_;
  if (old_works) {
    if (!is_due)
      return;
    delay_rounds_ = std::min(delay_growth * delay_rounds_, max_delay_rounds);
  }
  followed_ = leader_;
  stable_rounds_ = 0;
}

void master_choice::count_round(schema::ProbeRound::Reader round) {
  counts_silence_ = round.getCountsSilence();
  if (++stable_rounds_ >= min_stable_rounds && followed_ == leader_)
    delay_rounds_ = min_delay_rounds;
  for (auto& [node, other] : others_)
    other.silent_rounds = lists_node(round.getActiveNodes(), node) ? 0 : other.silent_rounds + 1;
  // A node that is cut off notices that one round earlier, and so never replaces the master by itself.
  std::erase_if(others_, [&](auto& entry) { return entry.second.silent_rounds > round.getMaxSilentRounds(); });
}

const master_choice::candidate* master_choice::master() const {
  if (!is_candidate_)
    return nullptr;
  if (auto leading = others_.find(followed_); leading != others_.end())
    return &leading->second.content;
  auto is_lowest = others_.empty() || self_.node < others_.begin()->first;
  return followed_ == self_.node || is_lowest ? &self_ : &others_.begin()->second.content;
}

std::vector<master_choice::candidate> master_choice::others() const {
  std::vector<candidate> all;
  for (auto& [node, other] : others_)
    all.push_back(other.content);
  return all;
}

std::optional<master_choice::change> master_choice::take_change() {
  auto* present = master();
  if (!present)
    return std::nullopt;
  auto before = std::exchange(announced_, *present);
  if (!before || before->node == present->node)
    return std::nullopt;
  return change{before->address, present->address};
}

} // namespace synod
