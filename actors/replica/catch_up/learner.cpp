#include "synod/actors/replica/catch_up/learner.hpp"

#include <algorithm>

namespace synod {

void learner::begin(slot_number first) {
  first_ = first;
  for (auto& [acceptor, report] : reports_)
    report.ballots.erase(report.ballots.begin(), report.ballots.lower_bound(first_));
  values_.erase(values_.begin(), values_.lower_bound(first_));
}

void learner::forget() {
  reports_.clear();
  values_.clear();
}

bool learner::needs_ballots(node_id acceptor) const {
  auto found = reports_.find(acceptor);
  return found == reports_.end() || found->second.next_slot <= first_;
}

bool learner::is_inconclusive(const node_set& nodes, bool is_decided) const {
  std::map<ballot, node_set> accepted;
  for (auto node : nodes) {
    auto known = reports_.find(node);
    if (known == reports_.end() || (needs_ballots(node) && !(is_decided && known->second.empty_from == first_)))
      return false;
    auto& ballots = known->second.ballots;
    if (auto found = ballots.find(first_); found != ballots.end())
      accepted[found->second].insert(node);
  }
  return std::none_of(accepted.begin(), accepted.end(),
                      [&](auto& entry) { return members_.quorum(first_).satisfied_by(entry.second); });
}

void learner::on_learned(const message<schema::Learned>& learned) {
  auto& from = reports_[learned->getAcceptor()];
  from.next_slot = std::max(from.next_slot, learned->getNextSlot());
  if (learned->getNextSlot() <= learned->getFirstSlot())
    from.empty_from = learned->getFirstSlot();
  for (auto vote : learned->getAccepted())
    if (vote.getSlot() >= first_)
      from.ballots[vote.getSlot()] = ballot_of(vote.getBallot());
  for (auto encoded : learned->getPvalues())
    if (auto pvalue = message<schema::Pvalue>::from(words_of(encoded)); pvalue && (*pvalue)->getSlot() >= first_)
      values_.insert_or_assign((*pvalue)->getSlot(), *pvalue);
}

std::vector<message<schema::Pvalue>> learner::chosen() const {
  std::vector<message<schema::Pvalue>> chosen;
  if (members_.empty())
    return chosen;
  for (auto next = values_.begin(); next != values_.end() && next->first < first_ + window_; ++next) {
    auto& [slot, pvalue] = *next;
    auto under = ballot_of(pvalue->getBallot());
    node_set same;
    for (auto& [acceptor, report] : reports_)
      if (auto found = report.ballots.find(slot); found != report.ballots.end() && found->second == under)
        same.insert(acceptor);
    if (members_.quorum(slot).satisfied_by(same))
      chosen.push_back(pvalue);
  }
  return chosen;
}

} // namespace synod
