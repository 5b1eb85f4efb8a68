#include "synod/actors/replica/comparison/comparison_service.hpp"

#include "synod/actors/role/records/durable_message.hpp"
#include "synod/messages/facts.hpp"

#include <spdlog/spdlog.h>

namespace synod {

bool comparison_service::start(comparison_schedule::mark mark, std::optional<slot_number> snapshot, time_point now) {
  if (is_quarantined() || execution_.slot_out() <= digests_.own().slot_out) {
    events_.ignored("comparison", "the replica is quarantined or has this digest", {{"slot_out", execution_.slot_out()}});
    return false;
  }
  if (snapshot == schedule_.marked() && mark == comparison_schedule::mark::ROUTINE) { // A slow replica would never finish one.
    events_.ignored("comparison", "the previous one is in progress", {{"slot_out", execution_.slot_out()}});
    return false;
  }
  schedule_.on_started(execution_.slot_out(), now);
  return true;
}

void comparison_service::set_digest(state_digest digest) {
  digests_.set_own(digest);
  is_stored_ = false;
  next_report_ = {};
}

void comparison_service::forget_state() {
  if (!has_digest())
    return;
  digests_ = {};
  set_digest({});
}

void comparison_service::on_report(schema::StateDigest::Reader report) {
  digests_.on_report(report);
  failures_.on_report(report);
}

void comparison_service::on_peer(node_id replica) {
  digests_.forget(replica);
  failures_.forget(replica);
  next_report_ = {};
}

state_comparison::verdict comparison_service::verdict() const {
  if (!execution_.has_state())
    return state_comparison::verdict::none;
  return std::max(digests_.judge(execution_.members().latest().replicas(), own_node_), verdict_of_failures());
}

state_comparison::verdict comparison_service::verdict_of_failures() const {
  return execution_.has_state() ? failures_.judge(execution_.members().latest().replicas(), own_node_)
                                : state_comparison::verdict::none;
}

/// Returns the slot before which the verdict applies.
slot_number comparison_service::judged_slot() const {
  auto is_by_failures = !is_quarantined() && verdict_of_failures() >= state_comparison::verdict::disputed;
  return is_by_failures ? execution_.slot_out() : digests_.own().slot_out;
}

std::string comparison_service::differing_replicas() const {
  if (!execution_.has_state())
    return {};
  auto& replicas = execution_.members().latest().replicas();
  auto nodes = digests_.differing(replicas);
  for (auto node : failures_.differing(replicas))
    nodes.insert(node);
  std::string names;
  for (auto node : nodes)
    names += (names.empty() ? "" : ", ") + execution_.name_of(node);
  return names;
}

bool comparison_service::judge() {
  auto slot = judged_slot();
  auto result = verdict();
  if (result == state_comparison::verdict::disputed
      && std::exchange(logged_dispute_, digests_.own().slot_out) != digests_.own().slot_out)
    host_.log().warn("replica: the state before slot {0} differs from that of node {1}; see the cluster's status; slot={0}", slot,
                     differing_replicas());
  if (result != state_comparison::verdict::outvoted || is_quarantined())
    return false;
  mark_rare<"replica: is quarantined">();
  auto is_by_failures = verdict_of_failures() == state_comparison::verdict::outvoted;
  host_.log().error("replica: the state before slot {0} differs from that of a majority ({1}){2}; the replica is quarantined "
                    "and serves no clients; the runbook has the repair; slot={0}",
                    slot, differing_replicas(), is_by_failures ? ", because other writes have thrown an exception there" : "");
  if (is_by_failures)
    digests_.set_own({slot}); // The stored quarantine needs a slot. No real digest has the format 0.
  digests_.quarantine();
  events_.changed("quarantined", "a majority has another state", {{"slot_out", slot}});
  is_stored_ = false;
  next_report_ = {};
  return true;
}

std::optional<comparison_service::due_report>
comparison_service::take_report(time_point now, schema::StateDigest::Conversion conversion, bool is_needed) {
  if ((!is_needed && !has_digest() && is_stored_ && !failures_.has_failures()) || now < next_report_)
    return std::nullopt;
  next_report_ = now + report_interval;
  auto digest = digests_.report(own_node_);
  builder<schema::StateDigest> report;
  report.setRoot(*digest);
  report.getRoot<schema::StateDigest>().setConversion(conversion);
  if (execution_.has_state())
    failures_.write(report.getRoot<schema::StateDigest>().initFailedWrites());
  if (std::exchange(is_stored_, true))
    return due_report{report.finish()};
  auto store = [&files = host_.files(), path = path_, digest] { return write_in_place(files, path, digest.content()); };
  return due_report{report.finish(), disk_work{disk::lane::bulk, store}};
}

void comparison_service::describe(status_entries& to, schema::ReplicaFacts::Comparison::Builder facts,
                                  std::optional<slot_number> snapshot) const {
  auto& digest = digests_.own();
  auto is_disputed = verdict() == state_comparison::verdict::disputed;
  facts.setSlot(std::max(schedule_.marked(), digest.slot_out));
  facts.setIsRunning(snapshot == schedule_.marked());
  facts.setDigestSlot(digest.slot_out);
  facts.setDigest(digest.hash);
  facts.setFormat(digest.format);
  facts.setIsDisputed(is_disputed);
  facts.setIsQuarantined(is_quarantined());
  to.gauge("comparison slot", facts.getSlot(), "slot_out of the latest comparison")
    .flag("comparing", facts.getIsRunning(), "Whether the snapshot for a comparison is in progress")
    .gauge("digest slot", digest.slot_out, "slot_out of the latest digest")
    .text("digest", digest_text(facts), "Hash of the state at that slot")
    .text("digest format", digest_format_text(facts), "Format of that digest")
    .text("differs from", differing_replicas(), "Replicas with another digest")
    .flag("disputed", is_disputed, "Whether digests differ and none has a majority")
    .flag("quarantined", is_quarantined(), "Whether a majority had another digest")
    .problem("replica-quarantined", is_quarantined(),
             fmt::format("the replica of this node serves no clients, because its state before slot {} differs from that of a "
                         "majority; repair it as the runbook describes",
                         digest.slot_out))
    .problem("states-differ", is_disputed && !is_quarantined(),
             fmt::format("the state of this node before slot {} differs from that of node {}, and no state has a majority, so "
                         "clients may get different replies; see the runbook",
                         judged_slot(), differing_replicas()));
}

} // namespace synod
