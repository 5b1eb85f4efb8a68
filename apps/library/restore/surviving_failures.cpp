#include "synod/apps/library/restore/surviving_failures.hpp"

#include "synod/actors/replica/failures/frontier_files.hpp"
#include "synod/messages/batch.hpp"
#include "synod/messages/reserved_commands.hpp"

#include <algorithm>

namespace synod {

// Replicas agree on each failure, but one may have stopped before it has learned the later ones of a slot.
caf::error surviving_failures::read(disk& files, const surviving_node& node) {
  notes_.push_back({node.id, node.name, frontier_files::read_note(files, node.directory, node.id)});
  members_.push_back(node.members.all());
  auto abstained = frontier_files::read_abstentions(files, node.directory, node.id);
  if (!abstained)
    return abstained.error();
  for (auto slot : abstained->slots())
    if (auto found = abstained->failures_in(slot); found.all().size() > in_place_[slot].all().size())
      in_place_[slot] = std::move(found);
  return caf::none;
}

std::optional<surviving_failures::danger> surviving_failures::first_noted(slot_number slot, bool is_blamed) const {
  std::optional<danger> first;
  for (auto& note : notes_)
    if (auto& found = note.content.interrupted; found && found->operation.slot == slot && found->is_blamed() == is_blamed)
      if (!has_failed_in_place(found->operation) && (!first || found->operation < first->subject.operation))
        first = {{found->operation, found->cause}, note.name};
  return first;
}

std::optional<surviving_failures::danger> surviving_failures::judge(const surviving_slot& slot) {
  auto first = first_noted(slot.number, true);
  auto is_named = named_.contains(slot.number);
  if (!first && is_named) // The operator may have stopped the node during an endless command.
    first = first_noted(slot.number, false);
  if (!first || slot.values.size() > 1 || slot.values.front()->getValue().getFailed()) // A note names no value.
    return std::nullopt;
  auto& id = first->subject.operation;
  if (is_named) {
    named_from_[slot.number] = id;
    return std::nullopt;
  }
  auto& failures = in_place_[slot.number];
  auto is_next = failures.empty() || failures.all().back().operation < id;
  auto is_of_disk = first->subject.cause == interruption_cause::STORAGE || first->subject.cause == interruption_cause::DAMAGE;
  if (is_of_disk || !is_next || !is_unfinished_everywhere(id, slot.values.front()->getConfiguration()))
    return first;
  failures.add(first->subject);
  return std::nullopt;
}

/// Other replicas need no note, because they never finish an operation before those of its slot. An earlier frontier alone is
/// no proof, because each older copy of a directory has one.
bool surviving_failures::is_unfinished_everywhere(const operation_id& id, uint64_t configuration_number) const {
  auto known = std::ranges::find_if(members_, [&](auto& all) { return all.find(configuration_number) != nullptr; });
  auto is_proof = [&](const replica_note& note) {
    return note.content.frontier == id && note.content.interrupted && note.content.interrupted->operation == id;
  };
  auto has_proof = [&](node_id replica) { // Several directories may be copies of one.
    return std::ranges::contains(notes_, replica, &replica_note::node)
           && std::ranges::all_of(notes_, [&](auto& note) { return note.node != replica || is_proof(note); });
  };
  return known != members_.end() && std::ranges::all_of(known->find(configuration_number)->replicas(), has_proof);
}

bool surviving_failures::has_failed_in_place(const operation_id& id) const {
  auto found = in_place_.find(id.slot);
  return found != in_place_.end() && found->second.find(id);
}

bool surviving_failures::fails_as_whole(const surviving_slot& slot) const {
  return (named_.contains(slot.number) && !named_from_.contains(slot.number))
         || std::ranges::any_of(slot.values, [](auto& value) { return value->getValue().getFailed(); });
}

bool surviving_failures::concerns(const surviving_slot& slot) const {
  return fails_as_whole(slot) || named_.contains(slot.number) || in_place_.contains(slot.number);
}

bool surviving_failures::leaves_out(request_position request, uint32_t index, const operation& subject) const {
  const operation_id id{request / max_requests, static_cast<uint32_t>(request % max_requests), index};
  auto from = named_from_.find(id.slot);
  // Without its tenure, a singleton's later commands would be refused.
  auto is_of_tenure =
    subject.what() == operation::kind::command && reserved::includes(subject.texts()) && subject.texts()[0] != reserved::fenced;
  return has_failed_in_place(id) || (from != named_from_.end() && id >= from->second && !is_of_tenure);
}

} // namespace synod
