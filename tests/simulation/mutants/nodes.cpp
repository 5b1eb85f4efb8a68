// Node actors with bugs. The registry cannot replace a node actor, so each mutant changes what node actors send to each other.
#include "simulation/mutants.hpp"

#include "synod/actors/node/actor/waiting_node.hpp"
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
    if (hello.asReader().getHost() == "127.0.0.2")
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

void keep_id_in_memory(waiting_options& options) {
  if (options.rule.self().name == options.rule.own().file.bootstrap_node().name)
    return;
  std::ignore = options.host->files().remove(options.host->data_directory() / "identity");
  std::ignore = options.host->files().sync_directory(options.host->data_directory());
}

void set_aside_without_majority(waiting_options& options) {
  auto own = options.rule.own();
  own.defect.reset();
  options.rule = admission{own};
}

void bootstrap_without_permission(waiting_options& options) {
  auto own = options.rule.own();
  own.file.auto_bootstrap = true;
  options.rule = admission{own};
}

mutant waiting_mutant(const char* name, const char* what, const char* found_by, void (*tamper)(waiting_options&),
                      const char* scenario) {
  return {.name = name, .what = what, .found_by = found_by, .role = {}, .scenario = scenario, .tamper_with_waiting = tamper};
}

} // namespace

std::vector<mutant> wrong_nodes() {
  return {
    waiting_mutant("keeps-id-in-memory", "an empty node draws a new id at each start", "scenario", keep_id_in_memory,
                   "bootstrap-survives-power-cuts"),
    waiting_mutant("sets-aside-without-majority", "a node sets its data aside as soon as any peer runs", "scenario",
                   set_aside_without_majority, "unusable-directories-stay"),
    waiting_mutant("bootstraps-without-init", "empty nodes bootstrap a cluster without synod-ctl init", "bootstrap",
                   bootstrap_without_permission, "bootstrap-is-explicit"),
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
