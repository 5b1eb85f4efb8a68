#include "synod/actors/node/actor/node_members.hpp"

#include "synod/actors/node/links/hello_exchange.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"

#include <spdlog/fmt/ranges.h>
#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr std::chrono::seconds change_poll_timeout{10};
/// A node without a replica cannot see when a configuration applies, and assumes it after this time.
constexpr std::chrono::minutes assumed_to_apply_after{1};
constexpr std::chrono::seconds preference_poll_interval{5};

} // namespace

bool node_members::is_needed(node_id other) const {
  auto applies = last_report_ ? last_report_->getBelow() >= known_.all().latest_from()
                              : actor_.clock().now() - learned_at_ > assumed_to_apply_after;
  return known_.is_member(other) || (!applies && known_.was_removed(other));
}

bool node_members::learn(const configurations& reported) {
  if (!known_.learn(reported, options_.self))
    return false;
  *options_.host->is_member() = known_.is_member(options_.self);
  learned_at_ = actor_.clock().now();
  healing_.on_change(config_->members().latest(), reported.latest(), learned_at_);
  events_.changed("using a later configuration", "the local replica or a peer reported it",
                  {{"configuration", reported.latest().number()}, {"from_slot", reported.latest_from()}});
  std::vector<std::string> names;
  for (auto& peer_node : reported.latest().nodes())
    names.push_back(peer_node.name);
  options_.log->info("configuration {}: {}", reported.latest().number(), fmt::join(names, ", "));
  config_ = std::make_shared<const cluster>(known_.now(*options_.file, options_.self));
  check_invariant(config_->find(options_.self) != nullptr, "own node", "this node has no description in configuration {}",
                  known_.number());
  return true;
}

void node_members::store() {
  options_.files->submit(disk::lane::background, known_.remember(*options_.files, options_.directory, config_->id),
                         when_stored(
                           [this] {
                             if (known_.has_left() && !known_.is_retired(self()) && config_->self_healing)
                               options_.refuse_directory("this node was replaced while it had another data directory", true);
                             else if (known_.has_left())
                               options_.service.leave();
                             on_stored_();
                           },
                           [this] {
                             retry_store_ = true;
                             events_.delayed("storing the configuration", "the disk is full");
                           }));
}

void node_members::retry_store() {
  if (std::exchange(retry_store_, false))
    store();
}

bool node_members::note_report(const message<schema::Performed>& reported) {
  return std::exchange(last_report_, reported)->getLeader() != reported->getLeader();
}

void node_members::on_durable(schema::Durable::Reader reported) {
  known_.note_durable(reported.getNode(), reported.getLatest());
  leave_if_not_needed();
}

message<schema::ChangeState> node_members::on_change(const message<schema::Change>& requested, const change_context& knowledge) {
  using outcome = schema::ChangeState::Outcome;
  auto step = answer_change(*requested, knowledge);
  awaited_until_ = step.reply->getOutcome() == outcome::WAITS ? actor_.clock().now() + change_poll_timeout : actor_.clock().now();
  if (step.reply->getConfiguration() != requested->getPrevious().getConfiguration()
      || cluster_version::of(*step.reply) != cluster_version::of(requested->getPrevious()))
    options_.log->info("request of an operator: {}", step.reply->getText().cStr());
  if (!step.to_send.empty())
    caf::anon_send(role(requested->isMoveLeader() ? "leader" : "replica"), std::move(step.to_send));
  if (step.reply->getOutcome() == outcome::REFUSED)
    events_.refused("change", step.reply->getText().cStr());
  else if (step.reply->getOutcome() == outcome::WAITS)
    events_.delayed("change", step.reply->getText().cStr());
  else
    events_.changed("done with an operator's request", step.reply->getText().cStr());
  return step.reply;
}

void node_members::leave_if_not_needed() {
  if (known_.has_left() || !known_.may_leave(options_.self) || actor_.clock().now() < awaited_until_)
    return;
  events_.changed("leaving", "the node was removed and enough members have durable snapshots",
                  {{"configuration", known_.number()}});
  options_.log->warn("this node was removed from the cluster by configuration {} and is no longer needed; "
                     "the node exits, or wait() returns in the program that embeds it",
                     known_.number());
  known_.leave();
  store();
}

void node_members::check_files() {
  auto& files = *options_.files;
  if (!known_.is_member(options_.self))
    return;
  if ((known_.is_self_sufficient() || !self().has_paxos_role()) && std::exchange(has_previous_, false))
    files.submit(disk::lane::bulk,
                 [&files, path = options_.directory / data_directory::previous_directory] { return files.remove(path); },
                 {caf::actor_cast<caf::actor>(&actor_), [this](const caf::error& failure) {
                    if (failure)
                      options_.log->warn("cannot delete the data that was set aside: {}", text_of(failure));
                    else
                      options_.log->info("deleted the data that was set aside, because this node is a member again");
                  }});
  // Without this, the nodes that were preferred before and after an edit would take the leadership from each other.
  auto polls = follows_preference() && actor_.clock().now() - file_read_at_ >= preference_poll_interval;
  if (!options_.read_file || !(polls || known_.contradiction(*next_file_)) || std::exchange(is_reading_file_, true))
    return;
  file_read_at_ = actor_.clock().now();
  auto found = std::make_shared<cluster>(*next_file_);
  auto read = [found, read_file = options_.read_file] {
    if (auto file = read_file()) // An unreadable file corrects nothing.
      *found = std::move(*file);
    return caf::error{};
  };
  files.submit(disk::lane::bulk, read, when_stored([this, found, number = known_.number()] {
                 next_file_ = found;
                 file_read_in_ = number;
                 is_reading_file_ = false;
               }));
}

void node_members::describe(schema::NodeStatus::Builder status, status_entries& entries, const change_context& knowledge) const {
  healing_.describe(status, entries);
  entries.flag("self sufficient", !knowledge.awaits_snapshots({}), "The members need no data of former members");
  for (auto& [other, identity] : options_.known->all())
    if (identity.has_voted_as_copy && known_.is_member(other))
      entries.problem("older-copy-voted", true, voting_copy_error(identity.name));
  auto is_member = known_.is_member(options_.self);
  auto* stored = knowledge.latest().find(options_.self);
  entries.problem("address-changed", stored && has_moved(known_.all(), options_.self, self().address),
                  fmt::format("this node runs at {}, but the members have stored {}, so no new or wiped node can join through "
                              "it; add the node with its new address",
                              to_string(self().address), stored ? to_string(endpoint{stored->host, stored->port}) : ""));
  auto is_file_current = !options_.read_file || file_read_in_ == known_.number();
  auto difference = known_.contradiction(*next_file_);
  auto lacks_member =
    std::ranges::any_of(knowledge.latest().nodes(), [this](auto& node) { return !next_file_->find(node.name); });
  entries.problem("file-differs", is_member && is_file_current && difference,
                  "on this node, " + difference.value_or("")
                    + (lacks_member
                         ? "; update the file on every host, or a node could bootstrap a second cluster after losing its disk"
                       : config_->group ? "; after remove-node, delete this group from that node's key 'groups'; for a new node, "
                                          "start it and add it"
                                        : "; start the new nodes and add them, or delete them from the file"));
}

} // namespace synod
