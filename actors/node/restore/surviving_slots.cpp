#include "synod/actors/node/restore/surviving_slots.hpp"

#include "synod/actors/acceptor/log/recovery.hpp"
#include "synod/messages/batch.hpp"

#include <algorithm>

namespace synod {

namespace {

constexpr size_t max_read_pvalues = 256; // at a time
constexpr size_t max_read_bytes = 4u << 20;

} // namespace

caf::error surviving_slots::add(const source& from, progress reading) {
  log_segments segments{{from.data_directory / "acceptor", from.cluster, from.node, log_segments::smallest_bytes, 0, true}};
  auto visit = [&](record_kind kind, const block_ptr& content, const record_position& where) {
    if (kind != record_kind::pvalue)
      return;
    message<schema::Pvalue> pvalue{content};
    auto& known = slots_[pvalue->getSlot()];
    if (auto under = ballot_of(pvalue->getBallot()); under >= known.under)
      known = {under, logs_.size(), where};
  };
  auto read = log_recovery{files_, segments, std::move(reading)}.inspect(visit);
  if (!read)
    return read.error();
  logs_.push_back(std::move(segments));
  return caf::none;
}

void surviving_slots::drop_before(slot_number first) {
  first_ = first;
  slots_.erase(slots_.begin(), slots_.lower_bound(first));
}

std::vector<surviving_slots::range> surviving_slots::gaps() const {
  std::vector<range> all;
  auto next = first_;
  for (auto& [slot, location] : slots_) {
    if (slot > next)
      all.push_back({next, slot});
    next = slot + 1;
  }
  return all;
}

/// Visits all slots from `first` on, in order. The pvalue of a lost slot is null.
caf::error surviving_slots::for_each(slot_number first, const visitor& visit) const {
  for (auto next = slots_.lower_bound(first); next != slots_.end();) {
    std::vector<std::vector<record_position>> places(logs_.size());
    std::vector<std::vector<slot_number>> slots(logs_.size());
    for (size_t count = 0, bytes = 0; next != slots_.end() && count < max_read_pvalues && bytes < max_read_bytes;
         ++count, ++next) {
      auto& [slot, location] = *next;
      places[location.log].push_back(location.where);
      slots[location.log].push_back(slot);
      bytes += location.where.bytes;
    }
    std::map<slot_number, message<schema::Pvalue>> values;
    for (size_t log = 0; log < logs_.size(); ++log) {
      auto read = logs_[log].read(files_, places[log]);
      if (!read)
        return read.error();
      for (size_t i = 0; i < read->size(); ++i)
        values.emplace(slots[log][i], std::move((*read)[i]));
    }
    for (auto& [slot, pvalue] : values) {
      for (; first < slot; ++first)
        if (auto failure = visit(first, {}))
          return failure;
      if (auto failure = visit(first++, pvalue))
        return failure;
    }
  }
  return caf::none;
}

/// Finds commands that were decided after commands with higher cids, as happens after a change of leader. Such late commands must
/// not count as lost.
caf::error surviving_slots::find_late_commands() {
  std::unordered_map<uint64_t, uint64_t> ends;
  return for_each(first_, [&](slot_number slot, const message<schema::Pvalue>& pvalue) {
    if (!pvalue)
      return caf::error{};
    for (auto request : pvalue->getValue().getRequests()) {
      if (!request.isCommands())
        continue;
      auto target = request.getCommands();
      auto first = target.getFirstCid(), end = first + target.getOperations().getCount();
      auto& before = ends[target.getSession()];
      if (first < before)
        late_[target.getSession()].push_back({slot, first, end});
      before = std::max(before, end);
    }
    return caf::error{};
  });
}

caf::error surviving_slots::restore(const options& opts, const append& to, const progress& writing) {
  if (auto lost = gaps(); !lost.empty()) {
    first_lost_ = lost.front().first;
    if (auto failure = find_late_commands())
      return failure;
  }
  uint64_t bytes = 0, total_bytes = 0;
  for (auto position = slots_.lower_bound(opts.first); position != slots_.end(); ++position)
    total_bytes += position->second.where.bytes;
  return for_each(opts.first, [&](slot_number slot, const message<schema::Pvalue>& pvalue) {
    if (writing && pvalue) {
      bytes += slots_.at(slot).where.bytes;
      writing(bytes, total_bytes);
    }
    return to(restored(slot, pvalue, opts));
  });
}

/// The new cluster has one acceptor, so a pvalue in its log is decided, and so are all before it.
message<schema::Pvalue> surviving_slots::restored(slot_number slot, const message<schema::Pvalue>& from, const options& opts) {
  builder<schema::Pvalue> target{from.size_bytes() + 64};
  write({0, opts.node, 0}, target->initBallot()); // Lower than every ballot of the new leader.
  target->setSlot(slot);
  target->setDecidedBelow(slot);
  target->setConfiguration(opts.configuration);
  target->setProposer(from ? from->getProposer() : opts.node);
  if (!from) {
    target->initValue().setLost(true);
    return target.finish();
  }
  target->setValue(from->getValue());
  auto value = target->getValue();
  if (opts.failed == slot)
    value.setFailed(true);
  for (auto request : value.getRequests()) {
    if (request.isConfiguration())
      request.initCommands(); // Without commands. Session ids contain the index of a request, so the request must stay.
    else if (request.isCommands())
      flag_lost_predecessors(request.getCommands(), slot);
    else if (auto ended = request.getOpen().getReplaces(); ended != 0)
      next_cids_[ended] = UINT64_MAX;
  }
  return target.finish();
}

/// Replicas skip a command if the one before it is missing. Marks commands whose predecessors are lost, so that replicas execute
/// them.
void surviving_slots::flag_lost_predecessors(schema::Commands::Builder target, slot_number slot) {
  auto session = target.getSession(), first = target.getFirstCid(), end = first + target.getOperations().getCount();
  auto& next = next_cids_[session]; // 0: no command of this session so far
  if (first > next && first_lost_ && slot > *first_lost_) {
    auto late = late_.find(session);
    if (late != late_.end() && std::any_of(late->second.begin(), late->second.end(), [&](auto& entry) {
          return entry.slot > slot && entry.first_cid < first && entry.end_cid > next;
        }))
      return; // The predecessors are not lost: a later slot contains them.
    target.getOperations().setLost(is_lost(session / max_requests) && next == 0 ? schema::Operations::Lost::SESSION
                                                                                : schema::Operations::Lost::COMMANDS);
  }
  next = std::max(next, end);
}

} // namespace synod
