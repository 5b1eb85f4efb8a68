#include "synod/apps/library/restore/surviving_commands.hpp"

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/messages/batch.hpp"
#include "synod/messages/operations.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <tuple>

namespace synod {

surviving_commands::surviving_commands(const start& state)
  : first_{state.slot},
    next_{state.slot},
    lifetime_ms_{state.lifetime_ms},
    log_time_{state.log_time},
    expired_at_{state.sessions.expired_at()} {
  for (auto& [id, known] : state.sessions.all()) {
    sessions_[id] = {.next_cid = known.next_cid, .performed_below = known.next_cid, .used = known.used, .has_opening = true};
    if (known.is_fenced)
      sessions_[id].fenced_under = ballot{};
  }
}

surviving_commands::session& surviving_commands::session_of(uint64_t id) {
  auto [found, is_new] = sessions_.try_emplace(id, session{.used = log_time_});
  if (is_new && id / max_requests < first_) // The session was opened before the snapshot, which lacks it.
    found->second.accepts_until = session::ended;
  return found->second;
}

void surviving_commands::add(const surviving_slot& slot) {
  expire(slot);
  auto position = slot.number * max_requests;
  for (auto& value : slot.values) {
    auto time = bounded_time(value->getValue().getTime());
    confirm_closings(*value);
    // In a diverged cluster, a slot has several values. Session ids restart in each value, while positions continue.
    auto id = slot.number * max_requests;
    for (auto request : value->getValue().getRequests()) {
      if (position / max_requests > slot.number)
        return; // Only the values of a diverged cluster together can have so many requests.
      if (request.isCommands())
        add_commands(request.getCommands(), position, *value, slot);
      if (request.isOpen())
        session_of(id).has_opening = true;
      if (request.isClose())
        closings_[ballot_of(value->getBallot())].emplace(slot.number, closing{request.getClose(), request.getOnlyFences()});
      // An opening ends the session that it replaces. But if a deposed leader has proposed this slot, the replicas have
      // probably never performed it. They may then have acknowledged older commands of that session in later slots.
      if (auto replaced = request.isOpen() ? request.getOpen().getReplaces() : 0; replaced != 0) {
        auto& old = session_of(replaced);
        old.accepts_until = std::min(old.accepts_until, slot.is_overtaken ? time : session::ended);
        if (auto skipped = request.getOpen().getSkippedFrom(); skipped != 0)
          old.end_cid = std::min(old.end_cid, skipped);
      }
      ++position;
      ++id;
    }
  }
}

/// A gateway continues its session after a closing that was never chosen. A closing therefore counts only after its own leader
/// has reported the slot as decided.
void surviving_commands::confirm_closings(schema::Pvalue::Reader later) {
  auto& pending = closings_[ballot_of(later.getBallot())];
  for (; !pending.empty() && pending.begin()->first < later.getDecidedBelow(); pending.erase(pending.begin())) {
    auto [id, only_fences] = pending.begin()->second;
    if (auto& known = session_of(id); !only_fences)
      known.accepts_until = session::ended;
    else if (!known.fenced_under)
      known.fenced_under = ballot_of(later.getBallot());
  }
}

void surviving_commands::expire(const surviving_slot& slot) {
  follows_doubt_ |= std::exchange(next_, slot.number + 1) != slot.number || !slot.is_trusted;
  auto time = bounded_time(slot.values.front()->getValue().getTime());
  if (!slot.is_trusted || time == 0)
    return;
  log_time_ = std::max(log_time_, time);
  if (std::exchange(follows_doubt_, false))
    doubt_until_ = log_time_;
  auto interval = lifetime_ms_ / 100;
  if (log_time_ - expired_at_ < interval)
    return;
  // After a lost or untrusted slot, the replicas may have scanned for idle sessions up to one interval earlier.
  auto scanned_at = doubt_until_ ? log_time_ - interval : log_time_;
  expired_at_ = log_time_;
  for (auto& [id, known] : sessions_)
    if (scanned_at - std::max(known.used, doubt_until_.value_or(0)) > lifetime_ms_)
      known.accepts_until = session::ended;
}

void surviving_commands::add_commands(schema::Commands::Reader commands, request_position position, schema::Pvalue::Reader value,
                                      const surviving_slot& slot) {
  auto& to = session_of(commands.getSession());
  auto time = bounded_time(value.getValue().getTime());
  auto is_fenced = to.fenced_under && ballot_of(value.getBallot()) >= *to.fenced_under;
  if (auto lost = commands.getOperations().getLost(); lost != schema::Operations::Lost::NOTHING) {
    to.is_restored = true;
    if (lost == schema::Operations::Lost::SESSION)
      to.accepts_until = session::open;
  }
  // Only a performed command keeps a session alive. A command that seems out of order may have been performed too, if a lost
  // or untrusted slot held its predecessor.
  auto end = commands.getFirstCid() + commands.getOperations().getCount();
  auto is_in_turn = commands.getFirstCid() <= to.performed_below || to.is_restored;
  if (end > to.performed_below && (is_in_turn || follows_doubt_ || doubt_until_))
    to.used = log_time_;
  if (is_in_turn && slot.is_trusted)
    to.performed_below = std::max(to.performed_below, end);
  uint32_t offset = 0;
  for (operation_reader all{commands.getOperations()}; all.next(); ++offset) {
    auto is_transaction = all->what() == operation::kind::transaction;
    auto what = is_transaction && !all->watched().empty()                   ? effect::watching
                : is_transaction || all->what() == operation::kind::command ? effect::command
                                                                            : effect::none;
    if (what != effect::none)
      ++commands_;
    auto cid = commands.getFirstCid() + offset;
    mark_rare<"restore: skips a command of a session that had ended">(time > to.accepts_until);
    if (time > to.accepts_until || is_fenced || cid >= to.end_cid)
      continue;
    if (all->what() == operation::kind::close)
      to.end_cid = cid + 1;
    if (to.runs.empty() || to.runs.back().position != position || to.runs.back().what != what)
      to.runs.push_back({position, cid, offset, 0, what, slot.is_overtaken});
    ++to.runs.back().count;
  }
}

surviving_commands::selection surviving_commands::select(const surviving_slots& slots) {
  selection result;
  for (auto& [id, known] : sessions_) {
    auto slot = id / max_requests;
    if (!known.runs.empty() && !known.has_opening && !known.is_restored && slots.has(slot))
      result.gaps.push_back(
        {restore_gap::kind::opening,
         fmt::format("slot {} has opened session {}, but only a value that was never chosen survives", slot, id), slot, slot,
         id});
    select(id, known, result);
  }
  result.skipped = commands_ - result.performed;
  return result;
}

void surviving_commands::select(uint64_t id, session& from, selection& to) const {
  std::sort(from.runs.begin(), from.runs.end(), [](auto& a, auto& b) { return a.first_cid < b.first_cid; });
  std::vector<run> candidates; // the runs that contain `cid`
  auto later = from.runs.begin();
  auto target = std::min(id, next_ * max_requests);
  for (auto cid = from.next_cid; cid < from.end_cid;) {
    for (; later != from.runs.end() && later->first_cid <= cid; ++later)
      candidates.push_back(*later);
    std::erase_if(candidates, [cid](auto& candidate) { return candidate.first_cid + candidate.count <= cid; });
    if (candidates.empty() && later == from.runs.end())
      return;
    if (candidates.empty()) {
      auto last = later->first_cid - 1;
      if (!from.is_restored)
        to.gaps.push_back({restore_gap::kind::commands,
                           fmt::format("commands {} to {} of session {} are in no slot", cid, last, id), cid, last, id});
      cid = last + 1;
      continue;
    }
    auto rank = [target](auto& candidate) {
      return std::tuple{candidate.position < target, candidate.is_overtaken, candidate.position};
    };
    auto& best = *std::min_element(candidates.begin(), candidates.end(), [&](auto& a, auto& b) { return rank(a) < rank(b); });
    auto performed_before = static_cast<uint32_t>(cid - best.first_cid);
    auto count = static_cast<uint32_t>(std::min<uint64_t>(best.count - performed_before, from.end_cid - cid));
    target = std::max(target, best.position);
    cid += count;
    if (best.what == effect::none)
      continue;
    to.pieces.push_back({best.position, target, best.offset + performed_before, count});
    to.performed += count;
    to.watching += best.what == effect::watching ? count : 0;
  }
}

} // namespace synod
