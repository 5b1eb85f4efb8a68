#include "synod/actors/replica/decisions.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/messages/batch.hpp"

namespace synod {

bool decisions::take(const message<schema::Pvalue>& pvalue, slot_number slot_out) {
  auto slot = pvalue->getSlot();
  if (slot < slot_out)
    return true; // The slot was already performed.
  if (auto known = all_.find(slot); known != all_.end()) {
    if (known->second.content() != pvalue.content())
      check_invariant(same_value(known->second->getValue(), pvalue->getValue()), "R1",
                      "slot {} has different decided values under ballots {} and {}", slot,
                      to_string(ballot_of(known->second->getBallot())), to_string(ballot_of(pvalue->getBallot())));
    return true;
  }
  if (!can_store(pvalue, slot_out))
    return false;
  bytes_ += pvalue.size_bytes();
  all_.emplace(slot, pvalue);
  return true;
}

message<schema::Pvalue> decisions::next(slot_number slot_out) {
  auto found = all_.find(slot_out);
  auto decided = std::move(found->second);
  all_.erase(found);
  subtract_bytes(decided);
  return decided;
}

void decisions::skip_to(slot_number slot_out) {
  auto end = all_.lower_bound(slot_out);
  for (auto position = all_.begin(); position != end; ++position)
    subtract_bytes(position->second);
  all_.erase(all_.begin(), end);
}

void decisions::subtract_bytes(const message<schema::Pvalue>& pvalue) {
  check_invariant(bytes_ >= pvalue.size_bytes(), "bytes of decisions", "byte count underflow: counted={} removed={}", bytes_,
                  pvalue.size_bytes());
  bytes_ -= pvalue.size_bytes();
}

} // namespace synod
