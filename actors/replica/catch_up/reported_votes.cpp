#include "synod/actors/replica/catch_up/reported_votes.hpp"

#include <algorithm>

namespace synod {

void reported_votes::begin(slot_number first) {
  first_ = first;
  for (auto& [acceptor, report] : reports_)
    report.ballots.erase(report.ballots.begin(), report.ballots.lower_bound(first_));
  values_.erase(values_.begin(), values_.lower_bound(first_));
}

bool reported_votes::needs_ballots(node_id acceptor) const {
  auto found = reports_.find(acceptor);
  return found == reports_.end() || (found->second.next_slot <= first_ && found->second.empty_from != first_);
}

node_set reported_votes::voters(slot_number slot, ballot under) const {
  node_set same;
  for (auto& [acceptor, report] : reports_)
    if (auto found = report.ballots.find(slot); found != report.ballots.end() && found->second == under)
      same.insert(acceptor);
  return same;
}

/// Returns a ballot under which a quorum has accepted the first wanted slot, or `nullopt` if the reports show none.
std::optional<ballot> reported_votes::chosen_ballot() const {
  for (auto& [acceptor, report] : reports_)
    if (auto found = report.ballots.find(first_);
        found != report.ballots.end() && members_.quorum(first_).satisfied_by(voters(first_, found->second)))
      return found->second;
  return std::nullopt;
}

node_set reported_votes::sources() const {
  auto under = chosen_ballot();
  if (!under || (has_value() && ballot_of(values_.at(first_)->getBallot()) == *under))
    return {};
  return voters(first_, *under);
}

bool reported_votes::is_inconclusive(const node_set& nodes, bool is_decided) const {
  auto has_reported = [&](node_id node) { return !needs_ballots(node) && (is_decided || reports_.at(node).next_slot > first_); };
  return std::all_of(nodes.begin(), nodes.end(), has_reported) && !chosen_ballot();
}

void reported_votes::on_learned(const message<schema::Learned>& learned) {
  auto& from = reports_[learned->getAcceptor()];
  from.next_slot = std::max(from.next_slot, learned->getNextSlot());
  if (learned->getNextSlot() <= learned->getFirstSlot())
    from.empty_from = learned->getFirstSlot();
  from.ballots.erase(learned->getFirstSlot()); // An acceptor that has truncated the slot must not remain its source.
  for (auto vote : learned->getAccepted())
    if (vote.getSlot() >= first_)
      from.ballots[vote.getSlot()] = ballot_of(vote.getBallot());
  for (auto encoded : learned->getPvalues())
    if (auto pvalue = message<schema::Pvalue>::from(words_of(encoded)); pvalue && (*pvalue)->getSlot() >= first_)
      values_.insert_or_assign((*pvalue)->getSlot(), *pvalue);
}

std::vector<message<schema::Pvalue>> reported_votes::chosen() const {
  std::vector<message<schema::Pvalue>> chosen;
  if (members_.empty())
    return chosen;
  for (auto next = values_.begin(); next != values_.end() && next->first < first_ + window_; ++next) {
    auto& [slot, pvalue] = *next;
    auto same = voters(slot, ballot_of(pvalue->getBallot()));
    if (members_.quorum(slot).satisfied_by(same))
      chosen.push_back(pvalue);
  }
  return chosen;
}

} // namespace synod
