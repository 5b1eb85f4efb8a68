// Node actors with bugs. The registry cannot replace a node actor, so each mutant changes what node actors send to each other.
#include "simulation/mutants.hpp"

#include "synod/actors/node/members/healing.hpp"
#include "synod/actors/node/process/waiting_node.hpp"
#include "synod/actors/node/storage/membership.hpp"
#include "synod/messages/roles.hpp"

namespace synod::test {

namespace {

template <class Schema, class Edit>
void edit_first_part(caf::message& content, Edit edit) {
  if (content.empty() || !content.match_element<message<Schema>>(0))
    return;
  builder<Schema> copy{4096};
  copy.setRoot(*content.get_as<message<Schema>>(0));
  edit(copy.template getRoot<Schema>());
  content.get_mutable_as<message<Schema>>(0) = copy.finish();
}

/// Every process announces its stored address, so the check of addresses has no effect.
void ignore_addresses(caf::message& content) {
  edit_first_part<schema::Hello>(content, [](schema::Hello::Builder hello) {
    if (hello.getHost() == "127.0.0.2")
      hello.setHost("127.0.0.1");
  });
}

/// A node reports the ids of its peers, but none of their starts.
void keep_evidence_private(caf::message& content) {
  edit_first_part<schema::Hello>(content, [](schema::Hello::Builder hello) {
    for (auto known : hello.getKnown().getNodes())
      known.setStart(0);
  });
}

/// A node reports a snapshot of all slots as soon as its replica knows the change.
void claim_snapshot(caf::message& content) {
  edit_first_part<schema::Durable>(content, [](schema::Durable::Builder report) {
    if (auto members = configurations_of(report.asReader().getConfigurations()); !members.empty())
      report.setLatest(members.latest_from());
  });
}

/// A node announces its stop in the name of no node, so its peers ignore the announcement.
void stop_unannounced(caf::message& content) {
  if (content.match_elements<stopping_atom, node_id>())
    content.get_mutable_as<node_id>(1) = 0;
}

// -- nodes that wait for their cluster ------------------------------------------

void found_after_one_round(waiting_options& options) {
  options.judge = [seen = admission::answers{}](admission& rule, const admission::answers& all) mutable {
    for (auto& [name, answer] : all)
      if (answer.hello || !seen.contains(name))
        seen[name] = answer;
    return rule.on_poll(seen);
  };
}

/// Returns the answer of an empty node with the same cluster file.
admission::answer as_empty(const admission& rule, const std::string& name) {
  return {admission{{rule.own().file, name}}.hello()};
}

void found_with_majority(waiting_options& options) {
  options.judge = [](admission& rule, admission::answers all) {
    auto absent = static_cast<size_t>(std::ranges::count_if(all, [](auto& entry) { return !entry.second.hello; }));
    for (auto& [name, answer] : all)
      if (!answer.hello && 2 * absent <= all.size())
        answer = as_empty(rule, name);
    return rule.on_poll(all);
  };
}

void found_anywhere(waiting_options& options) {
  auto own = options.rule.own();
  std::stable_partition(own.file.nodes.begin(), own.file.nodes.end(), [&](auto& node) { return node.name == own.name; });
  options.rule = admission{own};
  options.judge = [](admission& rule, admission::answers all) {
    for (auto& [name, answer] : all)
      if (answer.hello->getStanding() == schema::Standing::EMPTY)
        answer = as_empty(rule, name);
    return rule.on_poll(all);
  };
}

void keep_id_in_memory(waiting_options& options) {
  if (options.rule.self().name == options.rule.own().file.founder().name)
    return;
  std::ignore = options.host->files().remove(options.host->data_directory() / "identity");
  std::ignore = options.host->files().sync_directory(options.host->data_directory());
}

void answer_empty_when_unusable(waiting_options& options) {
  options.judge = [](admission& rule, admission::answers all) {
    for (auto& [name, answer] : all)
      if (answer.hello->getStanding() == schema::Standing::UNUSABLE)
        answer = as_empty(rule, name);
    return rule.on_poll(all);
  };
}

void set_aside_without_majority(waiting_options& options) {
  auto own = options.rule.own();
  own.defect.reset();
  options.rule = admission{own};
}

mutant waiting_mutant(const char* name, const char* what, const char* found_by, void (*tamper)(waiting_options&),
                      const char* scenario) {
  return {.name = name, .what = what, .found_by = found_by, .role = {}, .scenario = scenario, .tamper_with_waiting = tamper};
}

mutant wrong_healing(const char* name, const char* what, const char* scenario, void (*tamper)(successor_facts&)) {
  return {.name = name, .what = what, .found_by = "scenario", .role = {}, .scenario = scenario, .tamper_with_healing = tamper};
}

} // namespace

std::vector<mutant> wrong_nodes() {
  return {
    waiting_mutant("founds-after-one-round", "the founder asks each node only once", "founding", found_after_one_round,
                   "cluster-evades-one-round"),
    waiting_mutant("founds-with-majority", "an empty majority founds a cluster", "founding", found_with_majority,
                   "majority-is-wiped"),
    waiting_mutant("any-node-founds", "every node may found the cluster", "founding", found_anywhere,
                   "founding-with-late-answers"),
    waiting_mutant("keeps-id-in-memory", "an empty node draws a new id at each start", "scenario", keep_id_in_memory,
                   "founding-survives-power-cuts"),
    waiting_mutant("unusable-counts-as-empty", "an incomplete directory counts as empty", "founding", answer_empty_when_unusable,
                   "unusable-directories-stay"),
    waiting_mutant("sets-aside-without-majority", "a node sets its data aside as soon as any peer runs", "scenario",
                   set_aside_without_majority, "unusable-directories-stay"),
    {"admits-clones", "a node admits a member whatever address it announces", "identities", {}, nullptr, ignore_addresses},
    {"keeps-evidence-private",
     "a node does not pass on the starts and records that it has seen",
     "identities",
     {},
     nullptr,
     keep_evidence_private,
     "older-copy-is-refused"},
    {"replaces-too-early",
     "apply and remove-node succeed before the remaining replicas have snapshots",
     "members",
     {},
     nullptr,
     claim_snapshot},
    wrong_healing("heals-without-dialling", "a member believes the address that a successor announces", "namesake-is-elsewhere",
                  [](auto& facts) { facts.was_dialled = true; }),
    wrong_healing("heals-with-other-roles", "a successor needs only the name of a member", "successor-has-other-roles",
                  [](auto& facts) { facts.is_alike = true; }),
    wrong_healing("heals-without-pause", "a name is replaced again at once", "wiped-at-every-start",
                  [](auto& facts) { facts.is_too_soon = false; }),
    wrong_healing("heals-before-snapshots", "a replacement does not wait for the snapshots of the previous change",
                  "two-of-five-heal", [](auto& facts) { facts.awaits_snapshots = false; }),
    wrong_healing("healing-ends-alarm", "an older copy that has voted is replaced without an operator",
                  "alarm-outlasts-empty-disk", [](auto& facts) { facts.has_voted_as_copy = false; }),
    {"stops-unannounced",
     "a node does not announce its stop to its peers",
     "scenario",
     {},
     nullptr,
     stop_unannounced,
     "rolling-restart"},
  };
}

} // namespace synod::test
