// How the recorder reads the paper's variables from the roles after a step.
#include "synod/apps/web_ui/steps/recorder_state.hpp"

#include "synod/actors/acceptor/acceptor.hpp"
#include "synod/actors/leader/commander.hpp"
#include "synod/actors/leader/leader.hpp"
#include "synod/actors/leader/scout.hpp"
#include "synod/actors/replica/replica.hpp"
#include "synod/apps/library/roles/role_runtime.hpp"

namespace synod::steps {

namespace {

/// Returns whether the batch is a no-op or changes the members.
bool serves_protocol(schema::Batch::Reader batch) {
  for (auto request : batch.getRequests())
    if (request.isConfiguration())
      return true;
  return batch.getRequests().size() == 0 && !batch.getTime();
}

/// Ballots compare like these lists. Their names lack the order of the nodes' ids.
nlohmann::json rank_of(ballot number) {
  return {number.round, number.leader, number.incarnation};
}

} // namespace

/// Returns the role and the node, such as "leader a". Scouts and commanders have their actor id instead of the node.
const std::string& recorder::implementation::name_of(caf::scheduled_actor& actor) {
  auto& known = actors.at(actor.id());
  if (!known.name.empty())
    return known.name;
  if (dynamic_cast<scout*>(&actor) || dynamic_cast<commander*>(&actor))
    return known.name = fmt::format("{} {}", actor.name(), actor.id());
  return known.name = (known.where.role.empty() ? actor.name() : known.where.role) + (" " + known.where.node);
}

void recorder::implementation::read_state(caf::scheduled_actor& actor) {
  if (!actors.contains(actor.id()))
    return;
  auto& name = name_of(actor);
  auto& known = actors.at(actor.id());
  auto& frame = step->frame;
  if (auto* role = dynamic_cast<acceptor*>(&actor)) {
    read_acceptor(*role, known);
  } else if (auto* performer = dynamic_cast<replica*>(&actor)) {
    read_replica(*performer, known);
  } else if (auto* proposer = dynamic_cast<leader*>(&actor)) {
    auto mode = proposer->leads() ? "active" : proposer->is_candidate() ? "candidate" : "passive";
    set(frame, name, "mode", mode);
    if (proposer->leads() || proposer->is_candidate())
      set(frame, name, "ballot_num", name_of(proposer->own_ballot()));
  } else if (auto* of_slot = dynamic_cast<commander*>(&actor)) {
    read_commander(*of_slot, known);
  } else if (auto* of_ballot = dynamic_cast<scout*>(&actor)) {
    auto found = json::array();
    for (auto& [slot, pvalue] : of_ballot->pvalues())
      if (found.size() < message_facts::max_slots)
        found.push_back(
          {{"slot", slot}, {"ballot", name_of(ballot_of(pvalue->getBallot()))}, {"value", value_text(pvalue->getValue())}});
    set(frame, "children", name,
        {{"node", known.where.node},
         {"ballot", name_of(of_ballot->work().candidate)},
         {"rank", rank_of(of_ballot->work().candidate)},
         {"answered", names_of(of_ballot->complete())},
         {"pvalues", found}});
  } else if (auto* own = dynamic_cast<basic_role*>(&actor); own && actor.has_behavior()) {
    read_entries(*own, known);
  }
  if (actor.getf(caf::abstract_actor::is_shutting_down_flag))
    set(frame, "children", name, nullptr);
}

/// An exception is left to the next request for the status, which reports it.
void recorder::implementation::read_entries(basic_role& role, const known_actor& known) try {
  constexpr size_t max_entries = 8;
  auto described = role_status("", role_runtime::of(role).own_entries());
  auto rows = json::array();
  for (auto entry : described->getEntries())
    if (rows.size() < max_entries)
      rows.push_back({text_of(entry.getName().cStr()), text_of(value_text(entry)), text_of(entry.getHelp().cStr())});
  set(step->frame, "entries", known.name, rows.empty() ? json{} : json{{"node", known.where.node}, {"rows", rows}});
} catch (const std::exception&) {
}

void recorder::implementation::read_commander(const commander& child, const known_actor& known) {
  auto slot = child.pvalue()->getSlot();
  auto under = ballot_of(child.pvalue()->getBallot());
  auto& members = child.members();
  auto value = value_text(child.pvalue()->getValue());
  auto needed = members.quorum().needed();
  auto [proposed, is_new] = proposals.try_emplace({slot, under}, proposal{value, members.acceptors()});
  if (is_new) {
    auto batch = child.pvalue()->getValue();
    auto has_commands = commands.add(slot, batch);
    proposed->second.is_housekeeping = !has_commands && !serves_protocol(batch);
  }
  set(step->frame, "children", known.name,
      {{"node", known.where.node},
       {"ballot", name_of(under)},
       {"rank", rank_of(under)},
       {"slot", slot},
       {"value", value},
       {"housekeeping", proposed->second.is_housekeeping},
       {"acceptors", names_of(members.acceptors())},
       {"needed", needed},
       {"answered", names_of(child.answered())}});
}

/// Reads only the slots that the step can have changed, because an acceptor keeps thousands.
void recorder::implementation::read_acceptor(const acceptor& role, known_actor& known) {
  auto& frame = step->frame;
  set(frame, known.name, "ballot_num", role.promised() == ballot{} ? json{} : json(name_of(role.promised())));
  set(frame, known.name, "first_kept", role.accepted().first_kept());
  auto slots = known.not_durable;
  auto has_accepted = std::exchange(known.accepts, role.accepts()) != role.accepts();
  auto has_truncated = std::exchange(known.first_kept, role.accepted().first_kept()) != role.accepted().first_kept();
  if (has_accepted && frame["kind"] == "p2a") {
    slots.insert(frame["slots"][0].get<slot_number>());
  } else if (has_accepted || has_truncated || step->is_first) {
    slots.insert(votes[known.name].begin(), votes[known.name].end());
    auto& all = role.accepted().entries();
    auto count = has_accepted || step->is_first ? std::min(all.size(), bounds.slots) : 0;
    for (auto entry = all.rbegin(); count-- > 0; ++entry)
      slots.insert(entry->first);
  }
  for (auto slot : slots)
    read_vote(role, known, slot);
  for (auto& kept = votes[known.name]; kept.size() > bounds.slots; kept.erase(kept.begin()))
    set(frame, known.name + " accepted", std::to_string(*kept.begin()), nullptr);
}

void recorder::implementation::read_vote(const acceptor& role, known_actor& known, slot_number slot) {
  auto table = known.name + " accepted";
  auto* vote = role.accepted().find(slot);
  known.not_durable.erase(slot);
  if (!vote) {
    votes[known.name].erase(slot);
    return set(step->frame, table, std::to_string(slot), nullptr);
  }
  votes[known.name].insert(slot);
  auto proposed = proposals.find({slot, vote->under});
  auto value = vote->pvalue ? value_text(vote->pvalue->getValue()) : proposed != proposals.end() ? proposed->second.value : "";
  set(step->frame, table, std::to_string(slot),
      {{"ballot", name_of(vote->under)}, {"value", value}, {"durable", role.is_durable(*vote)}});
  if (!role.is_durable(*vote))
    known.not_durable.insert(slot);
  else if (proposed != proposals.end() && !proposed->second.voters.contains(role.limits().node)) {
    proposed->second.voters.insert(role.limits().node);
    record_if_chosen(slot, vote->under);
  }
}

/// No actor knows the moment when a value is chosen, so this is the one fact that the recorder derives.
void recorder::implementation::record_if_chosen(slot_number slot, ballot under) {
  auto& proposed = proposals.at({slot, under});
  auto key = std::to_string(slot);
  auto earlier = state["chosen"].find(key);
  auto is_known = earlier != state["chosen"].end() && earlier->second["value"] == proposed.value;
  if (is_known || !quorum{proposed.acceptors, proposed.acceptors.size() / 2 + 1}.satisfied_by(proposed.voters))
    return;
  auto frame = new_frame("chosen");
  frame.update({{"cause", step->frame["n"]},
                {"slots", json::array({slot})},
                {"ballot", name_of(under)},
                {"text", proposed.value},
                {"voters", names_of(proposed.voters)}});
  set(frame, "chosen", key, {{"ballot", name_of(under)}, {"value", proposed.value}, {"housekeeping", proposed.is_housekeeping}});
  while (proposals.size() > bounds.slots)
    set(frame, "chosen", std::to_string(proposals.extract(proposals.begin()).key().first), nullptr);
  add(std::move(frame));
}

void recorder::implementation::read_replica(const replica& role, known_actor& known) {
  auto& frame = step->frame;
  set(frame, known.name, "slot_in", role.parts().proposals.slot_in());
  set(frame, known.name, "slot_out", role.slot_out());
  auto* machine = role.performed().state().machine.traits().preview;
  if (machine && !role.performed().is_in_batch() && std::exchange(known.previewed_at, role.slot_out()) != role.slot_out()) {
    auto values = commands.values(*machine, role.slot_out());
    set(frame, known.name, "values", values.empty() ? json{} : json(values));
  }
  if (auto& known_members = role.performed().members();
      !known_members.empty() && known_members.latest().number() >= latest_configuration) {
    latest_configuration = known_members.latest().number();
    set(frame, "cluster", "acceptors", names_of(known_members.latest().acceptors()));
  }
  auto table = known.name + " decisions";
  auto& waiting = role.parts().decisions.all();
  clear(frame, table, [&](auto& decision) { return !waiting.contains(decision["slot"].template get<slot_number>()); });
  for (auto& [slot, pvalue] : waiting)
    if (auto key = std::to_string(slot); !state[table].contains(key))
      set(frame, table, key,
          {{"slot", slot}, {"ballot", name_of(ballot_of(pvalue->getBallot()))}, {"value", value_text(pvalue->getValue())}});
}

} // namespace synod::steps
