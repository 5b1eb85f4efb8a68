#include "synod/actors/replica/failures/abstentions.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"

#include <algorithm>

namespace synod {

abstentions::abstentions(schema::Abstentions::Reader stored) : forgotten_below_{stored.getForgottenBelow()} {
  for (auto one : stored.getEntries())
    entries_.push_back({{operation_id::of(one), one.getCause()}, one.getOutcome()});
}

message<schema::Abstentions> abstentions::to_message(node_id owner) const {
  builder<schema::Abstentions> stored{4096};
  stored->setNode(owner);
  stored->setForgottenBelow(forgotten_below_);
  auto list = stored->initEntries(static_cast<unsigned>(entries_.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    entries_[i].subject.operation.write(list[i]);
    list[i].setCause(entries_[i].subject.cause);
    list[i].setOutcome(entries_[i].result);
  }
  return stored.finish();
}

void abstentions::set(const failed_operation& subject, outcome result) {
  auto known = outcome_of(subject.operation).value_or(outcome::UNKNOWN);
  check_invariant(known == outcome::UNKNOWN || known == result, "one outcome", "the stored outcome would change; {}",
                  to_string(subject.operation));
  auto at = std::ranges::lower_bound(entries_, subject.operation, {}, [](auto& one) { return one.subject.operation; });
  if (at == entries_.end() || at->subject.operation != subject.operation)
    entries_.insert(at, {subject, result});
  else if (at->subject != subject || at->result != result)
    *at = {subject, result};
  else
    return;
  ++revision_;
  if (entries_.size() > max_size) {
    forgotten_below_ = std::max(forgotten_below_, entries_.front().subject.operation.slot + 1);
    entries_.erase(entries_.begin());
  }
}

std::optional<failed_operation> abstentions::open_in(slot_number slot) const {
  for (auto& [subject, result] : entries_)
    if (subject.operation.slot == slot && result == outcome::UNKNOWN)
      return subject;
  return std::nullopt;
}

std::optional<abstentions::outcome> abstentions::outcome_of(const operation_id& id) const {
  for (auto& [subject, result] : entries_)
    if (subject.operation == id)
      return result;
  return std::nullopt;
}

std::set<slot_number> abstentions::slots() const {
  std::set<slot_number> all;
  for (auto& known : entries_)
    all.insert(known.subject.operation.slot);
  return all;
}

slot_failures abstentions::failures_before(const operation_id& end) const {
  slot_failures found;
  for (auto& [subject, result] : entries_)
    if (subject.operation.slot == end.slot && subject.operation < end && result == outcome::FAILED)
      found.add(subject);
  return found;
}

} // namespace synod
