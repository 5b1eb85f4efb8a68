#include "synod/actors/leader/slot_recovery.hpp"

#include <algorithm>

namespace synod {

std::optional<slot_recovery::range> slot_recovery::start(slot_number first, slot_number end, slot_number limit,
                                                         const configurations& members, const node_set& answering,
                                                         time_point now) {
  end = std::min(end, limit);
  if (in_progress_ && members.promised(first_, end_, answering) && now - in_doubt_since_.value_or(now) < max_doubt_time)
    return refuse("another recovery is in progress");
  if (end <= first || first == 0)
    return refuse("the range is invalid or beyond the limit");
  end = end - first > max_slots ? first + max_slots : end;
  if (!members.promised(first, end, answering))
    return refuse("no quorum of acceptors for these slots answers");
  in_progress_ = true;
  in_doubt_since_.reset();
  first_ = first;
  end_ = end;
  return range{first, end_};
}

std::vector<std::pair<slot_number, message<schema::Pvalue>>> slot_recovery::finish(adopted result, slot_number adopted_from,
                                                                                   const decided_slots& decided) {
  in_progress_ = false;
  std::vector<std::pair<slot_number, message<schema::Pvalue>>> proposals;
  // Skip truncated slots. They are decided, even if no acceptor reports a pvalue (section 4.2).
  for (auto slot = std::max(result.first_slot, result.first_kept); slot < std::min(end_, result.end_slot); ++slot) {
    auto found = result.pvalues.find(slot);
    auto accepted = found != result.pvalues.end();
    // The p1b's may be older than a decision under the current ballot. Only a pvalue of that ballot is then safe (A4).
    auto decided_here = slot >= adopted_from && decided.contains(slot);
    if (decided_here && !(accepted && ballot_of(found->second->getBallot()) == result.promised))
      continue;
    // The slot is decided, but its value is unknown. A no-op would violate C2.
    if (!accepted && slot < adopted_from)
      continue;
    proposals.emplace_back(slot, accepted ? std::move(found->second) : message<schema::Pvalue>{});
  }
  return proposals;
}

} // namespace synod
