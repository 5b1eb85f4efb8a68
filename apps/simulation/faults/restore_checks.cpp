#include "synod/apps/simulation/faults/restore_checks.hpp"

#include "synod/actors/acceptor/log/log_scan.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/apps/simulation/hosts/simulated_database.hpp"
#include "synod/messages/reserved_commands.hpp"

#include <spdlog/fmt/ranges.h>

#include <algorithm>

namespace synod::simulation {

void restore_checks::check(bool holds, const std::string& text) const {
  if (!holds)
    context_.checks->fail("restore", text);
}

void restore_checks::add_survivor(simulated_disk::image& files, random_stream* damages) {
  const std::filesystem::path directory = simulated_host::directory;
  simulated_disk disk{0, 0};
  disk.put_back(files);
  auto plugged = disk.plug();
  for (auto& [path, bytes] : files)
    if (auto slot = snapshot_slot(std::filesystem::path{path}.filename());
        slot > snapshot_slot_ && check_snapshot(*plugged, path, {}))
      snapshot_slot_ = *slot;
  if (!*find_entry(*plugged, directory / "replica", state_directory::damage_file))
    snapshot_slot_ = std::max(
      snapshot_slot_, simulated_database::committed_slot(*plugged, directory / "replica" / state_directory::name).value_or(0));
  auto identity = read_message<schema::Identity>(*plugged, directory / data_directory::identity_file);
  if (!identity || plugged->list(directory / "acceptor")->empty())
    return;
  log_segments segments{{.directory = directory / "acceptor",
                         .cluster = (*identity)->getCluster(),
                         .node = (*identity)->getNode(),
                         .cluster_id = (*identity)->getClusterId()}};
  std::vector<std::pair<message<schema::Pvalue>, record_position>> accepted;
  auto visit = [&](record_kind kind, const block_ptr& content, const record_position& where) {
    if (kind == record_kind::pvalue)
      accepted.emplace_back(message<schema::Pvalue>{content}, where);
  };
  auto log = scan_log(*plugged, segments, visit, {}, visit);
  is_torn_ |= !log || !log->missing.empty() || !log->torn.empty() || !log->damage.empty() || log->last.lost;
  if (damages && !accepted.empty()) {
    auto victim = accepted.begin() + static_cast<long>(damages->below(accepted.size()));
    auto& where = victim->second;
    files.at(segments.path_of(where.segment))[where.offset + damages->below(where.bytes)] ^= std::byte{1} << damages->below(8);
    context_.tracer.record(context_.time.now(), "a bit IS FLIPPED in the copy of {}", describe(*victim->first));
    flipped_.push_back(victim->first);
    accepted.erase(victim);
  }
  for (auto& [pvalue, where] : accepted)
    if (auto& known = values_[pvalue->getSlot()]; !known || ballot_of(known->getBallot()) < ballot_of(pvalue->getBallot()))
      known = pvalue;
}

bool restore_checks::check_report(const simulated_restore& restored) {
  auto& report = restored.report;
  values_.erase(values_.begin(), values_.lower_bound(snapshot_slot_));
  auto is_empty = values_.empty() && snapshot_slot_ == 1;
  check(restored.refusal.has_value() == is_empty, "the restore has ended with: " + restored.refusal.value_or("success"));
  check(report.slot_out == snapshot_slot_ && report.accepted == values_.size()
          && report.end == (values_.empty() ? snapshot_slot_ : values_.rbegin()->first + 1),
        fmt::format("the report has the wrong slots: {} survive from {} on", values_.size(), snapshot_slot_));
  for (auto& [slot, pvalue] : values_)
    for (auto request : pvalue->getValue().getRequests())
      if (request.isCommands())
        add_operations(pvalue, request.getCommands());
  for (auto& gap : report.gaps)
    check(exists(gap), "this gap does not exist: " + gap.text);
  auto warns = std::ranges::any_of(report.warnings, [](auto& text) { return text.contains(".log: offset"); });
  for (auto& lost : flipped_) {
    auto matters = lost->getSlot() >= snapshot_slot_ && context_.checks->is_chosen(*lost) && !is_chosen(lost->getSlot())
                   && (!values_.contains(lost->getSlot())
                       || ballot_of(values_.at(lost->getSlot())->getBallot()) < ballot_of(lost->getBallot()));
    check(restored.has_gap(restore_gap::kind::damage) || (warns && !matters), "a flipped bit is not reported");
  }
  check(report.performed + report.skipped + report.failed == commands_,
        fmt::format("{} commands survive, but the report has {} and {}", commands_, report.performed, report.skipped));
  return !restored.refusal && !context_.checks->broken();
}

void restore_checks::add_operations(const message<schema::Pvalue>& pvalue, schema::Commands::Reader commands) {
  using kind = synod::operation::kind;
  auto& session = truth_.history_of(commands.getSession());
  auto cid = commands.getFirstCid();
  for (operation_reader all{commands.getOperations()}; all.next(); ++cid) {
    auto& known = operations_[{commands.getSession(), cid}];
    if (all->what() != kind::command && all->what() != kind::transaction)
      continue;
    ++commands_;
    uint64_t sum = 0;
    known.commands.clear();
    for (size_t i = 0; i < (all->what() == kind::command ? 1 : all->commands()); ++i) {
      auto command = all->what() == kind::command ? all->texts() : all->command(i);
      if (!reserved::includes(command))
        known.commands.push_back(add_to_sum(0, command));
      else if (command[0] == reserved::fenced && command.size() > reserved::fence_words)
        known.commands.push_back(add_to_sum(0, command.subspan(reserved::fence_words)));
      sum = add_to_sum(sum, command);
      known.text = fmt::format("'{:.60}' (session {}, cid {}, slot {})", fmt::format("{}", fmt::join(command, " ")),
                               commands.getSession(), cid, pvalue->getSlot());
    }
    known.is_watching = !all->watched().empty();
    auto performed_in = cid <= session.slots.size() ? session.slots[cid - 1] : 0;
    if (performed_in != 0 && performed_in < snapshot_slot_)
      continue;
    // Identical writes cannot be distinguished, so they count as acknowledged only if all of them are.
    auto found = acknowledged_.find(sum);
    auto is_acknowledged = performed_in != 0 && found != acknowledged_.end() && found->second >= truth_.find(sum).times;
    known.is_required |= is_acknowledged && !known.is_watching && pvalue->getSlot() <= session.ended_in;
    known.is_allowed |= !shows_end(session, pvalue);
  }
}

/// Returns whether the survivors show that the session had ended before this pvalue.
bool restore_checks::shows_end(const reference::session_history& session, const message<schema::Pvalue>& later) const {
  if (session.ended_in < snapshot_slot_)
    return true;
  if (session.ended_in >= later->getSlot() + session.has_expired || !is_chosen(session.ended_in))
    return false;
  auto& end = values_.at(session.ended_in);
  if (session.was_silent) // Only the leader of the closing can show that it was chosen.
    return ballot_of(later->getBallot()) == ballot_of(end->getBallot()) && later->getDecidedBelow() > session.ended_in;
  // A deposed leader's value would look the same. A command that was proposed no later may then have been acknowledged elsewhere.
  auto overtakes_end = [&](auto& entry) {
    auto time = entry.second->getValue().getTime();
    return ballot_of(entry.second->getBallot()) > ballot_of(end->getBallot()) && time > 0 && time <= end->getValue().getTime();
  };
  if (!session.has_expired)
    return later->getValue().getTime() > end->getValue().getTime()
           || std::none_of(values_.upper_bound(session.ended_in), values_.end(), overtakes_end);
  // Any slot that may hide another value may also hide a command that has kept the session alive.
  for (auto slot = snapshot_slot_; slot <= std::max(values_.rbegin()->first, session.ended_in); ++slot)
    if (!is_chosen(slot) || ballot_of(values_.at(slot)->getBallot()) != ballot_of(end->getBallot()))
      return false;
  return true;
}

bool restore_checks::is_chosen(slot_number slot) const {
  auto found = values_.find(slot);
  return found != values_.end() && context_.checks->is_chosen(*found->second);
}

bool restore_checks::exists(const restore_gap& gap) const {
  switch (gap.what) {
    case restore_gap::kind::slots:
      return values_.lower_bound(gap.first) == values_.upper_bound(gap.last) && gap.first >= snapshot_slot_
             && (values_.contains(gap.last + 1) || gap.last < truth_.slot_out());
    case restore_gap::kind::opening:
      return values_.contains(gap.first) && !is_chosen(gap.first);
    case restore_gap::kind::commands:
      return std::none_of(operations_.lower_bound({gap.session, gap.first}), operations_.upper_bound({gap.session, gap.last}),
                          [](auto& entry) { return entry.second.is_required; })
             && operations_.contains({gap.session, gap.last + 1});
    case restore_gap::kind::damage:
      return !flipped_.empty() || is_torn_;
    case restore_gap::kind::diverged:
      break;
  }
  return false;
}

void restore_checks::check_completeness(const restore_report& report) {
  auto is_reported = [&](restore_gap::kind what, uint64_t session, uint64_t number) {
    return std::any_of(report.gaps.begin(), report.gaps.end(), [&](auto& gap) {
      return gap.what == what && gap.session == session && gap.first <= number && number <= gap.last;
    });
  };
  for (auto slot = snapshot_slot_; slot < report.end; ++slot)
    if (!values_.contains(slot))
      check(is_reported(restore_gap::kind::slots, 0, slot), fmt::format("slot {} is lost without a gap", slot));
  for (auto& [id, known] : operations_) {
    auto [session, cid] = id;
    if (!known.is_required)
      continue;
    if (cid > 1 && truth_.history_of(session).slots[cid - 2] >= snapshot_slot_ && !operations_.contains({session, cid - 1}))
      check(is_reported(restore_gap::kind::commands, session, cid - 1), "no gap is reported before " + known.text);
    auto opening = values_.find(session / max_requests);
    if (opening == values_.end())
      continue;
    auto requests = opening->second->getValue().getRequests();
    if (auto index = static_cast<unsigned>(session % max_requests); index >= requests.size() || !requests[index].isOpen())
      check(is_reported(restore_gap::kind::opening, session, opening->first), "no hidden opening is reported for " + known.text);
  }
}

void restore_checks::check_commands(const restore_report& report, const applied_commands& applied, uint64_t performed) {
  struct bounds {
    size_t required = 0;
    size_t allowed = 0;
  };
  std::unordered_map<uint64_t, bounds> expected; // by hash
  for (auto& [id, known] : operations_)
    for (auto hash : known.commands) {
      expected[hash].required += known.is_required;
      expected[hash].allowed += known.is_allowed;
    }
  for (auto& [hash, positions] : applied.positions)
    check(expected.contains(hash), "the restored cluster has performed a command that no surviving slot contains");
  command_id previous; // session and position of the last unique command
  for (auto& [id, known] : operations_)
    for (auto hash : known.commands) {
      auto found = applied.positions.find(hash);
      auto times = found == applied.positions.end() ? 0 : found->second.size();
      if (times < expected[hash].required)
        check(false, "the restored cluster lacks the acknowledged write " + known.text);
      if (times > expected[hash].allowed)
        check(false, fmt::format("the restored cluster has performed {} {}", known.text,
                                 known.is_allowed ? "twice" : "although the snapshot has it or its session had ended"));
      if (times != 1 || expected[hash].allowed != 1 || !known.is_allowed)
        continue;
      if (previous.first == id.first && previous.second > found->second.front())
        check(false, "the restored cluster has performed a command before its predecessor: " + known.text);
      previous = {id.first, found->second.front()};
    }
  auto announced = report.performed + report.failed; // The replica also counts the placeholders of failed commands.
  check(performed == announced,
        fmt::format("the restore has announced {} commands, but the replica has performed {}", announced, performed));
  check_completeness(report);
}

} // namespace synod::simulation
