#include "synod/apps/control/changes.hpp"

#include "synod/apps/control/each_group.hpp"
#include "synod/apps/control/table.hpp"
#include "synod/apps/library/admin/status_request.hpp"

#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/members/change_requests.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/transport/system_config.hpp"
#include "synod/apps/library/admin/goals.hpp"
#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/messages/roles.hpp"

#include <nlohmann/json.hpp>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <csignal>
#include <iostream>
#include <optional>

namespace synod::ctl {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using clock = std::chrono::steady_clock;

constexpr seconds change_silence_limit{30}; // between two replies of the node that makes the change
constexpr milliseconds change_poll_interval{200};
constexpr seconds leader_limit{15};
constexpr seconds quiet_time{2}; // A bootstrap usually takes less.

int print_outcome(schema::ChangeState::Outcome outcome, const std::string& text, bool json) {
  auto done = outcome == schema::ChangeState::Outcome::DONE;
  if (json)
    std::cout << json_text(nlohmann::json{{"done", done}, {"text", text}}) << std::endl;
  else if (done)
    std::cout << text << std::endl;
  else
    std::cerr << "error: " << text << std::endl;
  return done ? exit_status::clean : exit_status::failed;
}

volatile std::sig_atomic_t interrupted = 0;

/// The first SIGINT or SIGTERM sets `interrupted`. Repeating the signal terminates the process.
void note_interruption() {
  for (auto signal_number : {SIGINT, SIGTERM})
    std::signal(signal_number, [](int number) {
      interrupted = 1;
      std::signal(number, SIG_DFL);
    });
}

/// Reports why the command stops waiting, and whether the change may still be decided. `missed`: a reply was lost.
int stop_waiting(std::string why, uint64_t configuration, bool missed, bool json) {
  why +=
    configuration > 0
      ? fmt::format("; the change was proposed as configuration {}, and may still be decided; repeat the command to wait for it",
                    configuration)
    : missed ? "; the change may have been proposed, and may still be decided; check synod-ctl status"
             : "; nothing was proposed";
  return print_outcome(schema::ChangeState::Outcome::WAITS, why, json);
}

/// Returns the address of a reachable member with a replica, or `nullopt` if there is none. Prefers a node that serves reads, and
/// then one that stays. A node that has moved may be unable to reach the others.
std::optional<endpoint> find_proposer(caf::scoped_actor& self, const cluster& file, const std::string& only,
                                      schema::Change::Reader goal) {
  std::optional<endpoint> fallback;
  for (auto& described : file.nodes) {
    if (!only.empty() && described.name != only)
      continue;
    node_report found{described, node_connection{self, file, described.address}.status(), {}};
    if (found.status && !only.empty())
      return described.address; // If this node cannot propose, its refusal explains why.
    auto members = configuration_of(found.status->getMembers());
    // A quarantined replica may lag for good, and would never see the change.
    if (!members.replicas().contains(found.status->getId()) || found.is_quarantined())
      continue;
    auto is_ready = found.status->getHealth().getNoReads().size() == 0;
    if (is_ready && !(goal.isRemoveNode() && goal.getRemoveNode() == found.status->getNode()))
      return described.address;
    if (is_ready || !fallback)
      fallback = described.address;
  }
  return fallback;
}

/// Returns a refusal if most of the nodes refuse this program, for example because its secret is wrong, or else `nullopt`.
std::optional<std::string> find_refusal(caf::scoped_actor& self, const cluster& file, const std::string& only) {
  std::vector<std::string> refusals;
  for (auto& described : file.nodes) {
    if (!only.empty() && described.name != only)
      continue;
    if (auto problem = node_connection{self, file, described.address}.problem(); problem == caf::sec::invalid_argument)
      refusals.push_back(fmt::format("cannot work with node {}: {}", described.name, synod::text_of(problem)));
  }
  return 2 * refusals.size() > (only.empty() ? file.nodes.size() : 1) ? std::optional{refusals.front()} : std::nullopt;
}

/// Decides when `apply` is complete. The members cannot know of a wiped node that is still starting, so they report no change.
class join_wait {
public:
  /// Returns the node that `apply` must wait for, with the reason, or `nullopt`. Warns of nodes that stay silent.
  std::optional<std::string> find_unjoined(caf::scoped_actor& self, const cluster& file) {
    std::vector<std::string> silent;
    for (auto& node : file.nodes) {
      auto hello = node_connection{self, file, node.address}.hello();
      if (hello->getNode() != node.name.c_str()) {
        silent.push_back(node.name);
      } else if (hello->getStanding() != schema::Standing::RUNNING || hello->getJoins()) {
        expect_start();
        return fmt::format("node {} has not joined the cluster", node.name);
      }
    }
    if (silent.empty())
      return std::nullopt;
    if (clock::now() < silent_until_)
      return fmt::format("node {} does not answer, and may be starting", silent.front());
    print_warning(fmt::format("these nodes do not answer, so their data may be lost: {}", fmt::join(silent, ", ")));
    return std::nullopt;
  }

  /// A node that joins restarts its roles, and is silent meanwhile.
  void expect_start() { silent_until_ = clock::now() + start_time; }

private:
  static constexpr seconds start_time{10};

  clock::time_point silent_until_ = clock::now() + start_time;
};

/// Repeats the request until the change is done or refused. Returns the exit status. Continues at another member if the node
/// stops answering.
int await_change(caf::scoped_actor& self, const cluster& file, endpoint where, schema::Change::Reader goal, bool json) {
  using outcome = schema::ChangeState::Outcome;
  std::string shown;
  auto last_reply = clock::now();
  note_interruption();
  auto missed = false;
  change_poller poller;
  configuration wanted;
  std::optional<node_connection> to;
  static join_wait joins; // A node that is down delays only the first group.
  auto last_progress = clock::now();
  while (clock::now() - last_reply < change_silence_limit) {
    if (interrupted != 0)
      return stop_waiting("interrupted", poller.state().getConfiguration(),
                          missed || goal.isRaiseVersion() || goal.isReleaseEngine(), json);
    if (auto state = poller.state();
        goal.isApply() && (wanted.nodes().empty() || state.getLacksNode() || state.getOutcome() == outcome::DONE))
      if (auto before = std::exchange(wanted, identify_nodes(self, file)); before.nodes() != wanted.nodes())
        poller.restart(); // A node that has just started needs time to connect.
    builder<schema::Change> request{4096};
    request.setRoot(goal);
    auto root = request.getRoot<schema::Change>();
    if (goal.isApply())
      write(wanted, root.initApply());
    if (!to)
      to.emplace(self, file, where);
    if (auto state = to->problem() ? message<schema::ChangeState>{} : to->ask(poller.next(root, clock::now()))) {
      last_reply = clock::now();
      poller.on_reply(state);
      std::string text = state->getText().cStr();
      if (missed && state->getOutcome() == outcome::REFUSED)
        text += "; an earlier reply was lost, so the change may have been made; check synod-ctl status";
      if (state->getLacksNode())
        joins.expect_start();
      auto is_applied = goal.isApply() && !goal.getIsDryRun() && state->getOutcome() == outcome::DONE;
      if (state->getOutcome() == outcome::WAITS)
        last_progress = clock::now();
      else if (auto unjoined = is_applied ? joins.find_unjoined(self, file) : std::nullopt; !unjoined)
        return print_outcome(state->getOutcome(), text, json);
      else if (text = *unjoined; clock::now() - last_progress >= change_silence_limit)
        return print_outcome(outcome::WAITS, text + "; synod-ctl status shows why", json);
      if (std::exchange(shown, text) != text)
        std::cerr << text << std::endl;
    } else {
      missed = true;
      to.reset();
      poller.restart();
      where = find_proposer(self, file, "", goal).value_or(where);
    }
    self->receive([] {}, caf::after(change_poll_interval) >> [] {});
  }
  return stop_waiting("node at " + to_string(where) + " does not answer", poller.state().getConfiguration(), missed, json);
}

int print_result(const goal_result& result, bool json) {
  using outcome = schema::ChangeState::Outcome;
  auto is_done = result.what == goal_result::reached || result.what == goal_result::unnecessary;
  return print_outcome(is_done ? outcome::DONE : outcome::REFUSED, result.text, json);
}

} // namespace

bool was_interrupted() {
  return interrupted != 0;
}

int init_cluster(const cluster& file, seconds patience, bool json) {
  auto show = [patience, started = clock::now(), shown = std::string{}](const std::string& missing) mutable {
    if (clock::now() - started >= quiet_time && std::exchange(shown, missing) != missing)
      std::cerr << fmt::format("waiting up to {} s: {}", patience.count(), missing) << std::endl;
  };
  return print_result(bootstrap(file, {patience, show}), json);
}

std::optional<std::string> describe_lost_groups(const std::vector<std::vector<node_report>>& groups) {
  auto has_history = [](const node_report& report) {
    if (!has_roles(report))
      return report.cluster_id != 0;
    return report.status->getIsRestored() || report.status->getMembers().getNumber() > 0
           || report.leader().getBallot().getIncarnation() > 1 || report.replica().getCommandsPerformed() > 0;
  };
  auto is_any_old = false;
  std::vector<unsigned> empty;
  for (unsigned group = 0; auto& reports : groups) {
    is_any_old |= std::ranges::any_of(reports, has_history);
    if (std::ranges::none_of(reports, has_roles))
      empty.push_back(group);
    ++group;
  }
  if (!is_any_old || empty.empty())
    return std::nullopt;
  return fmt::format(
    "the cluster has been in use or was restored, but these groups are empty or unreachable: {}. Start their nodes "
    "with their volumes, or run synod-ctl --group=G restore, which each new group needs after a split. Do not "
    "run init, unless a group may start without any keys; synod-ctl --group=G init --without-keys does that",
    fmt::join(empty, ", "));
}

// A node that is still starting may have the only evidence, such as a restored group.
std::optional<std::string> why_not_init_groups(const cluster& file, seconds patience, bool needs_all) {
  system_config settings;
  caf::actor_system system{settings};
  caf::scoped_actor self{system};
  auto started = clock::now();
  for (auto is_shown = false;; self->receive([] {}, caf::after(change_poll_interval) >> [] {})) {
    auto groups = ask_each(groups_of(file), [](const cluster& config) { return ask_nodes(config, {}); });
    if (auto lost = describe_lost_groups(groups))
      return *lost + "; nothing was changed";
    std::string missing;
    for (auto& reports : groups)
      if (missing.empty() && std::ranges::none_of(reports, has_roles))
        missing = find_unreachable(reports);
    if (missing.empty() || !needs_all)
      return std::nullopt;
    if (clock::now() - started >= patience)
      return missing + "; nothing was changed";
    if (clock::now() - started >= quiet_time && !std::exchange(is_shown, true))
      std::cerr << fmt::format("waiting up to {} s: {}", patience.count(), missing) << std::endl;
  }
}

int change_members(const cluster& file, const std::string& only, schema::Change::Reader goal, bool json) {
  system_config settings;
  caf::actor_system system{settings};
  caf::scoped_actor self{system};
  auto where = find_proposer(self, file, only, goal);
  if (auto refusal = where ? std::nullopt : find_refusal(self, file, only)) // Waiting would not help.
    return print_outcome(schema::ChangeState::Outcome::REFUSED, *refusal, json);
  if (!where && only.empty()) { // A script may have just started the nodes.
    std::cerr << "waiting for a member with a replica" << std::endl;
    for (auto end = clock::now() + change_silence_limit; !where && clock::now() < end;) {
      self->receive([] {}, caf::after(change_poll_interval) >> [] {});
      where = find_proposer(self, file, only, goal);
    }
  }
  if (!where)
    return print_outcome(schema::ChangeState::Outcome::REFUSED,
                         only.empty() ? "no member with a replica is reachable; synod-ctl status shows why"
                                      : "node " + only + " is unreachable",
                         json);
  return await_change(self, file, *where, goal, json);
}

int move_leader(const cluster& file, const std::string& to, bool json) {
  if (to.empty())
    return print_result(step_down(file, {}, {leader_limit}), json);
  system_config settings;
  caf::actor_system system{settings};
  caf::scoped_actor self{system};
  auto found = ask_nodes(file, to);
  if (found.empty())
    return bad_arguments("unknown node '" + to + "'");
  if (!found.front().status)
    return print_outcome(schema::ChangeState::Outcome::REFUSED, "node " + to + ": " + found.front().problem, json);
  node_connection node{self, file, found.front().node.address};
  auto result = take_leadership(node, to, {leader_limit});
  if (auto& preferred = file.preferred_leader(); result.what == goal_result::reached && !preferred.empty() && preferred != to)
    result.text += fmt::format("; the preferred node {} will lead again within {} minutes, if all members are healthy", preferred,
                               timing::preference_pause.count());
  return print_result(result, json);
}

} // namespace synod::ctl
