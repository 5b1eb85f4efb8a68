#include "synod/apps/library/restore/surviving_slots.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/apps/library/start_errors.hpp"
#include "synod/messages/batch.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace {

constexpr auto& max_read_slots = shrinkable<"restore: slots that are read at a time", 256, 2>();
constexpr size_t max_read_bytes = 4u << 20;

} // namespace

void surviving_slots::add(const source& from, const progress& reading) {
  log_segments segments{{from.data_directory / "acceptor", from.cluster, from.node, log_segments::smallest_bytes, 0, true,
                         from.cluster_id, from.may_lack_cluster_id}};
  auto voter = names_.try_emplace(from.node, names_.size()).first->second;
  auto visit = [&](record_kind kind, const block_ptr& content, const record_position& where) {
    if (kind != record_kind::pvalue)
      return;
    message<schema::Pvalue> pvalue{content};
    accepted value{ballot_of(pvalue->getBallot()), fingerprint(pvalue->getValue()), bounded_time(pvalue->getValue().getTime()),
                   logs_.size(), where};
    auto& latest = ballots_[value.under];
    latest = {std::max(latest.decided_below, pvalue->getDecidedBelow()), std::max(latest.time, value.time)};
    note_decided_below(pvalue->getDecidedBelow());
    auto& values = slots_[pvalue->getSlot()].values;
    auto same = std::find_if(values.begin(), values.end(),
                             [&](auto& known) { return known.under == value.under && known.fingerprint == value.fingerprint; });
    (same == values.end() ? values.emplace_back(value) : *same).voters.set(voter % value.voters.size());
  };
  auto log = value_or_throw(scan_log(files_, segments, visit, reading, visit));
  note_decided_below(log.last.state.first_kept);
  for (auto& failure : log.missing)
    note_damage(text_of(failure));
  if (!log.torn.empty())
    note_damage(log.torn + ": the last record is damaged, or its write was interrupted");
  if (log.last.lost && (log.damage.empty() || log.damage.back().lost != log.last.lost))
    log.damage.push_back({segments.directory().string() + ": an earlier start has found damage", log.last.lost});
  doubts_.insert(doubts_.end(), log.damage.begin(), log.damage.end());
  logs_.push_back(std::move(segments));
}

void surviving_slots::select(slot_number first, size_t quorum) {
  first_ = first;
  find_divergence(); // The slots of the snapshot may be the only ones that both histories have.
  slots_.erase(slots_.begin(), slots_.lower_bound(first));
  std::map<ballot, int64_t> earliest; // by ballot: the earliest time of a later slot
  for (auto position = slots_.rbegin(); position != slots_.rend(); ++position) {
    auto& [slot, entry] = *position;
    select_values(slot, entry.values);
    auto& value = entry.values.front();
    auto higher = is_confirmed(slot, value) ? earliest.end() : earliest.upper_bound(value.under);
    entry.is_trusted = higher == earliest.end() && entry.values.size() == 1;
    entry.is_overtaken = std::any_of(higher, earliest.end(), [&](auto& later) { return later.second <= value.time; });
    auto& time = earliest.try_emplace(value.under, INT64_MAX).first->second;
    if (value.time > 0) // A leader's no-op has no time.
      time = std::min(time, value.time);
  }
  for (auto& [text, lost] : doubts_)
    if (divergence_ || may_hide_a_value(lost, quorum))
      note_damage(text);
    else
      harmless_.push_back(text + "; no write is lost by that");
}

/// A lost vote cannot matter if its slot has a value that is chosen, or whose ballot is at least as high (D2).
bool surviving_slots::may_hide_a_value(const doubt& lost, size_t quorum) const {
  for (auto slot = first_; slot <= lost.max_slot; ++slot) {
    auto* value = has(slot) ? &slots_.at(slot).values.front() : nullptr;
    if (!value || (lost.may_hide(slot, value->under) && value->voters.count() < quorum))
      return true;
  }
  return false;
}

/// Looks for a value that was proposed after another value for its slot had been decided, and that is not a deposed leader's.
void surviving_slots::find_divergence() {
  for (auto& [slot, entry] : slots_)
    for (auto& decided : entry.values)
      for (auto& later : entry.values)
        if (later.fingerprint != decided.fingerprint && is_confirmed(slot, decided)
            && (later.time > ballots_.at(decided.under).time || later.under == decided.under)
            && (later.under >= decided.under || is_confirmed(slot, later))) {
          auto text = fmt::format("{} and {} have different decisions for slot {}: older copies have formed a majority. The two "
                                  "histories will be mixed, and acknowledged commands of both may be skipped",
                                  logs_[decided.log].directory().string(), logs_[later.log].directory().string(), slot);
          if (slot < first_)
            text +=
              fmt::format(". The snapshot has only one history: the other loses its slots {} to {}, and all later commands of "
                          "the sessions that it opened there",
                          slot, first_ - 1);
          divergence_ = {restore_gap::kind::diverged, std::move(text), slot, slot};
          return;
        }
}

/// Keeps the value with the highest ballot. In a cluster that has diverged, any other value may have been acknowledged too.
void surviving_slots::select_values(slot_number slot, std::vector<accepted>& values) const {
  std::stable_sort(values.begin(), values.end(), [](auto& a, auto& b) { return a.under > b.under; });
  std::vector<accepted> kept{values.front()};
  for (auto& value : values)
    if (divergence_ && (slot >= divergence_->first || is_confirmed(slot, value))
        && std::none_of(kept.begin(), kept.end(), [&](auto& known) { return known.fingerprint == value.fingerprint; }))
      kept.push_back(value);
  values = std::move(kept);
}

std::vector<restore_gap> surviving_slots::gaps() const {
  std::vector<restore_gap> all;
  auto next = first_;
  auto lost_below = [&](slot_number slot) {
    if (slot > next)
      all.push_back({restore_gap::kind::slots, fmt::format("slots {} to {} are in no log", next, slot - 1), next, slot - 1});
    next = slot + 1;
  };
  for (auto& [slot, entry] : slots_)
    lost_below(slot);
  lost_below(decided_below_);
  all.insert(all.end(), damage_.begin(), damage_.end());
  if (divergence_)
    all.push_back(*divergence_);
  return all;
}

void surviving_slots::for_each(const std::function<void(const surviving_slot&)>& visit, const progress& reading) const {
  uint64_t done_bytes = 0, total_bytes = 0;
  for (auto& [slot, entry] : slots_)
    total_bytes += entry.values.front().where.bytes;
  for (auto next = slots_.begin(), end = next; next != slots_.end();) {
    std::vector<std::vector<record_position>> positions(logs_.size());
    for (size_t count = 0, bytes = 0; end != slots_.end() && count < max_read_slots && bytes < max_read_bytes; ++count, ++end)
      for (auto& value : end->second.values) {
        positions[value.log].push_back(value.where);
        bytes += value.where.bytes;
      }
    std::vector<std::vector<block_ptr>> records;
    records.reserve(logs_.size());
    for (size_t log = 0; log < logs_.size(); ++log)
      records.push_back(value_or_throw(logs_[log].read(files_, positions[log])));
    for (std::vector<size_t> used(logs_.size()); next != end; ++next) {
      auto& [number, entry] = *next;
      surviving_slot slot{number, {}, entry.is_trusted, entry.is_overtaken};
      for (auto& value : entry.values)
        slot.values.emplace_back(std::move(records[value.log][used[value.log]++]));
      visit(slot);
      if (reading)
        reading(done_bytes += entry.values.front().where.bytes, total_bytes);
    }
  }
}

} // namespace synod
