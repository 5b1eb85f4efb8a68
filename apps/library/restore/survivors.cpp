#include "synod/apps/library/restore/survivors.hpp"

#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/shared_settings.hpp"
#include "synod/actors/replica/comparison/state_comparison.hpp"
#include "synod/actors/replica/snapshots/state_directory.hpp"
#include "synod/actors/role/descriptions/message_description.hpp"
#include "synod/apps/library/restore/changed_results.hpp"
#include "synod/apps/library/restore/restored_log.hpp"
#include "synod/apps/library/restore/surviving_databases.hpp"
#include "synod/apps/library/restore/surviving_nodes.hpp"
#include "synod/apps/library/start_errors.hpp"
#include "synod/messages/operations.hpp"
#include "synod/messages/reserved_commands.hpp"

#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <set>
#include <tuple>

namespace synod {

namespace fs = std::filesystem;

namespace {

constexpr slot_number max_lost_slots = 10'000'000; // Each lost slot needs a record in the new log.

/// The new cluster may perform the old log from its first slot, so it needs the options with which the old cluster started.
cluster with_first_values(disk& files, cluster file, const survivor_options& options) {
  for (auto& directory : options.directories)
    adopt_first_values(file, data_directory::shared_settings_in(files, directory));
  return file;
}

/// The index continues through all values of a diverged slot.
schema::Request::Reader request_at(const surviving_slot& slot, uint64_t index) {
  for (auto& value : slot.values) {
    auto requests = value->getValue().getRequests();
    if (index < requests.size())
      return requests[static_cast<unsigned>(index)];
    index -= requests.size();
  }
  return {};
}

/// Returns a text such as "(in database 1, by user anna) ", or an empty one.
std::string remark_on(const unwrapped_command& command) {
  std::vector<std::string> parts;
  if (!command.database.empty())
    parts.push_back(fmt::format("in database {}", command.database));
  if (!command.user.empty())
    parts.push_back(fmt::format("by user {}", command.user));
  return parts.empty() ? "" : fmt::format("({}) ", fmt::join(parts, ", "));
}

/// Returns the operation as its client has sent it. `unwrap` may be null.
std::string text_of_operation(const operation& failed, decltype(machine_traits::unwrap) unwrap) {
  constexpr size_t max_characters = 200;
  constexpr auto max_bytes = bytes_for_printable(max_characters);
  auto is_transaction = failed.what() == operation::kind::transaction;
  std::string text = is_transaction ? "MULTI" : "";
  for (size_t i = 0; i < (is_transaction ? failed.commands() : 1); ++i) {
    auto command = is_transaction ? failed.command(i) : failed.texts();
    if (command.size() > reserved::fence_words && command[0] == reserved::fenced)
      command = command.subspan(reserved::fence_words);
    auto inner = unwrap ? unwrap(command) : unwrapped_command{command};
    if (text.size() <= max_bytes)
      text.append(is_transaction ? "; " : "").append(remark_on(inner));
    for (auto separator = ""; auto word : inner.words)
      if (text.size() <= max_bytes)
        text.append(std::exchange(separator, " ")).append(word.substr(0, max_bytes + 1));
  }
  return printable(text, max_characters);
}

/// The steps of one restore.
class survivor_restore {
public:
  survivor_restore(const restore_tools& tools, const cluster& file, const survivor_options& options, const fs::path& target)
    : tools_{tools},
      file_{with_first_values(tools.files, file, options)},
      options_{options},
      slots_{tools.files},
      databases_{tools, file_, target},
      state_{state_before_restore(tools, file_)} {}

  void read() {
    read_nodes();
    read_logs();
    read_snapshot();
    select_commands();
  }

  const restore_report& report() const { return report_; }

  cluster create(const fs::path& directory) {
    auto& gaps = report_.gaps;
    if (!gaps.empty() && !options_.past_gaps)
      throw host_failure(
        fmt::format("stopped at a gap ({}): nothing was created; the option past-gaps continues after gaps", gaps.front().text));
    if (report_.snapshot.empty() && slots_.size() == 0)
      throw host_failure("nothing to restore: there is neither a snapshot nor an accepted slot");
    for (auto slot : options_.fail_slots)
      if (!slots_.has(slot))
        throw host_failure(fmt::format("fail-slot: slot {} is not among the accepted ones", slot));
    // Skips a gap after the snapshot, which may be too large to fill.
    auto first = report_.snapshot.empty() ? 1 : slots_.first().value_or(report_.slot_out);
    if (auto lost = slots_.end() - first - slots_.size(); lost > max_lost_slots)
      throw host_failure(fmt::format("cannot restore: {} slots are lost, and the limit is {}", lost, max_lost_slots));
    auto config = restored_cluster(tools_, file_);
    restored_log_options log{config.bootstrap_node().id, 0, first, failures_, state_.sessions};
    auto decided = [&](const restore_context::append& append) {
      write_restored_log(slots_, pieces_, log, append, tools_.progress_of("writing the accepted slots"));
    };
    restore_data_directory(tools_, directory, config, {snapshot_, first, decided, model_});
    return config;
  }

private:
  void read_nodes() {
    for (auto& directory : options_.directories) {
      throw_if(tools_.lock(directory));
      auto set_aside = directory / data_directory::previous_directory; // The last copy, if the healing was interrupted.
      if (!nodes_.emplace_back(value_or_throw(read_surviving_node(tools_.files, directory, file_))).has_previous
          || std::ranges::contains(options_.directories, set_aside))
        continue;
      if (auto old = read_surviving_node(tools_.files, set_aside, file_))
        nodes_.push_back(std::move(*old));
      else if (old.error() != caf::sec::invalid_argument)
        slots_.note_damage(text_of(old.error()));
    }
    report_.warnings = check_one_cluster(nodes_);
    for (auto& node : nodes_)
      if (auto problem = failures_.read(tools_.files, node))
        report_.warnings.push_back(text_of(problem));
    if (auto found = std::ranges::find_if(nodes_, &surviving_node::has_log); found != nodes_.end())
      model_ = found->directory;
  }

  void read_logs() {
    for (auto& node : nodes_) {
      for (auto& entry : node.missing)
        if (auto text = (node.directory / entry).string() + ": is missing"; entry == "acceptor")
          slots_.note_damage(text);
        else if (entry == "replica") // As with a damaged snapshot, the logs may have all its slots.
          report_.warnings.push_back(text);
      if (!node.has_log)
        continue;
      slots_.add({node.directory, file_.name, node.name, node.cluster_id, node.is_before_1_0},
                 tools_.progress_of("reading the log in " + node.directory.string()));
    }
  }

  /// A snapshot file or a database.
  struct stored_state {
    bool is_trusted; // its replica was not quarantined
    slot_number slot_out;
    fs::path path;
    const surviving_node* node;
    bool is_database = false;
  };

  void find_states(const surviving_node& node, std::vector<stored_state>& all) {
    auto directory = node.directory / "replica";
    if (!node.has_replica)
      return;
    auto names = tools_.files.list(directory);
    if (!names) // Its state may be later than all logs, so even a complete older one proves nothing.
      return slots_.note_damage(text_of(names.error()));
    auto comparison = read_comparison(tools_.files, directory);
    if (!comparison)
      report_.warnings.push_back(text_of(comparison.error()) + "; the replica may have been quarantined");
    auto is_trusted = !comparison || !comparison->is_quarantined();
    for (auto& name : *names)
      if (auto slot = snapshot_slot(name)) {
        // The slot of a foreign snapshot must not count as decided.
        if (auto head = describe_snapshot(tools_.files, directory / name); head && head->origin.has_other_id(node.cluster_id))
          report_.warnings.push_back(text_of(other_cluster_error(directory / name)));
        else
          all.push_back({is_trusted, *slot, directory / name, &node});
      }
    if (!std::ranges::contains(*names, state_directory::name))
      return;
    auto can_open = databases_.can_open(node);
    if (!can_open && !all.empty() && all.back().node == &node) // The operator has exported it.
      return;
    if (!can_open)
      unreadable_databases_.push_back(fmt::format("{}: is a database, which only the state machine '{}' can read; to use it, "
                                                  "start that node once with the option export-state",
                                                  (directory / state_directory::name).string(), file_.state_machine));
    else
      find_database(node, is_trusted, all);
  }

  void find_database(const surviving_node& node, bool is_trusted, std::vector<stored_state>& all) try {
    if (auto slot = databases_.slot_out(node); slot > 1)
      all.push_back({is_trusted, slot, node.directory / "replica" / state_directory::name, &node, true});
  } catch (const start_error& why) {
    report_.warnings.emplace_back(why.what());
  }

  /// Selects the latest usable state that lacks the effects of the failed slots. Those of quarantined replicas are the last
  /// choice.
  void read_snapshot() {
    std::vector<stored_state> all;
    for (auto& node : nodes_)
      find_states(node, all);
    if (all.empty() && !unreadable_databases_.empty())
      throw bad_input(unreadable_databases_.front());
    std::ranges::copy(unreadable_databases_, std::back_inserter(report_.warnings));
    for (auto& found : all)
      slots_.note_decided_below(found.slot_out);
    std::ranges::sort(all, std::greater{}, [](auto& found) { return std::tie(found.is_trusted, found.slot_out, found.path); });
    auto has_later_database = false;
    for (auto& found : all)
      if (!options_.fail_slots.empty() && found.slot_out > *options_.fail_slots.begin()) {
        has_later_snapshot_ = true;
        has_later_database |= found.is_database;
      } else if (use(found)) {
        return;
      }
    if (has_later_database)
      throw host_failure(fmt::format("fail-slot: it is too late for slot {}: the database has committed it; restore a backup "
                                     "from before that slot",
                                     *options_.fail_slots.begin()));
  }

  /// Returns false after a warning if the state is unusable.
  bool use(const stored_state& found) try {
    auto file = found.is_database ? databases_.export_snapshot(*found.node) : found.path;
    auto cluster_id = found.node->is_before_1_0 ? 0 : found.node->cluster_id; // `find_states` has checked an existing id.
    state_ = read_state(tools_, file, file_, cluster_id);
    if (!found.is_trusted)
      report_.warnings.push_back(found.path.string()
                                 + ": is from a quarantined replica, and no other snapshot is usable: the new "
                                   "cluster starts with a state that differs from that of the old cluster's majority");
    state_.machine = {};
    report_.snapshot = found.path;
    snapshot_ = file;
    model_ = found.node->directory;
    return true;
  } catch (const start_error& why) {
    report_.warnings.emplace_back(why.what());
    return false;
  }

  void select_commands() {
    size_t acceptors = 0; // No configuration of these slots has more.
    for (auto& node : nodes_)
      acceptors =
        std::max(acceptors, node.members.empty() ? file_.nodes_with("acceptor").size()
                                                 : node.members.all().acceptors(state_.slot_out, configurations::no_end).size());
    slots_.select(state_.slot_out, acceptors / 2 + 1);
    if (has_later_snapshot_ && !slots_.has(state_.slot_out))
      throw host_failure(
        fmt::format("fail-slot: it is too late for slot {}: the snapshots contain its effects, and the log before them "
                    "is gone; name all surviving directories, or restore a backup from before that slot",
                    *options_.fail_slots.begin()));
    report_.warnings.insert(report_.warnings.end(), slots_.harmless_damage().begin(), slots_.harmless_damage().end());
    surviving_commands::start start{state_.sessions, state_.slot_out, state_.log_time,
                                    file_.options_of("replica").duration("session-lifetime").count()};
    surviving_commands commands{start};
    std::map<slot_number, surviving_slot> failed_slots; // those with any failed command
    auto is_before_1_0 = std::ranges::any_of(nodes_, &surviving_node::is_before_1_0);
    auto add = [&](const surviving_slot& slot) {
      if (auto danger = failures_.judge(slot))
        report_danger(*danger, slot);
      if (failures_.concerns(slot))
        failed_slots.emplace(slot.number, slot);
      commands.add(slot);
      if (is_before_1_0 && !failures_.fails_as_whole(slot))
        check_results(slot);
    };
    slots_.for_each(add, tools_.progress_of("selecting the commands"));
    auto selected = commands.select(slots_);
    pieces_ = std::move(selected.pieces);
    report_.slot_out = state_.slot_out;
    report_.accepted = slots_.size();
    report_.end = slots_.end();
    report_.gaps = slots_.gaps();
    report_.gaps.insert(report_.gaps.end(), selected.gaps.begin(), selected.gaps.end());
    for (auto& piece : pieces_)
      if (auto found = failed_slots.find(piece.source / max_requests); found != failed_slots.end())
        report_failed(piece, found->second);
    report_.has_majority = has_majority();
    report_.performed = selected.performed - report_.failed;
    report_.skipped = selected.skipped;
    if (!report_.gaps.empty() && selected.watching > 0)
      report_.warnings.push_back(fmt::format("{} of the commands are transactions with WATCH. After a gap, keys have other "
                                             "versions, so such a transaction may have no effect although it was acknowledged",
                                             selected.watching));
  }

  /// Throws if the new cluster might perform a command of an earlier release with another result.
  void check_results(const surviving_slot& slot) const {
    const changed_results changed{file_.state_machine, unwrap_};
    for (auto& value : slot.values)
      for (auto request : value->getValue().getRequests())
        for (operation_reader all{request.isCommands() ? request.getCommands().getOperations() : schema::Operations::Reader{}};
             all.next();)
          if (changed.may_include(*all, value->getValue().getMachineVersion()))
            throw bad_input(fmt::format(
              "slot {}: the command '{}' is only in a log from before release 1.0, and this release may perform it with another "
              "result; nothing was created. Name the directories of all nodes, because another one may have a later state. "
              "Otherwise run the cluster with release 0.10.0, take a backup with its synod-ctl, and restore that with this "
              "release (see upgrades.md)",
              slot.number, text_of_operation(*all, unwrap_)));
  }

  void report_danger(const surviving_failures::danger& found, const surviving_slot& slot) {
    auto& [id, cause] = found.subject;
    auto request = request_at(slot, id.request);
    operation_reader all{request.isCommands() ? request.getCommands().getOperations() : schema::Operations::Reader{}};
    for (uint32_t index = 0; all.next(); ++index)
      if (index == id.index)
        report_.warnings.push_back(
          fmt::format("slot {0}: the command '{1}' {2} on node {3}. The new cluster will perform it, and will never fail it by "
                      "itself. If it stops the new node too, correct the program or use a larger host. To give the command up, "
                      "even if it was acknowledged, restore again with fail-slot={0}",
                      id.slot, text_of_operation(*all, unwrap_), text_of(cause), found.node));
  }

  void report_failed(const surviving_commands::piece& piece, const surviving_slot& slot) {
    operation_reader all{request_at(slot, piece.source % max_requests).getCommands().getOperations()};
    for (uint32_t offset = 0; offset < piece.offset + piece.count && all.next(); ++offset) {
      if (offset < piece.offset || !(failures_.fails_as_whole(slot) || failures_.leaves_out(piece.source, offset, *all)))
        continue;
      if (++report_.failed <= restore_report::max_listed)
        report_.failed_commands.push_back(fmt::format("slot {}: {}", slot.number, text_of_operation(*all, unwrap_)));
    }
  }

  bool has_majority() const {
    auto& newest =
      *std::ranges::max_element(nodes_, {}, [](auto& node) { return std::pair{!node.members.empty(), node.members.number()}; });
    node_set with_log;
    for (auto& node : nodes_)
      if (node.has_log)
        with_log.insert(node.id);
    return !newest.members.empty() && newest.members.all().latest().quorum().satisfied_by(with_log);
  }

  const restore_tools& tools_;
  const cluster file_;
  const survivor_options& options_;
  std::vector<surviving_node> nodes_;
  surviving_slots slots_;
  surviving_databases databases_;
  std::vector<std::string> unreadable_databases_; // an error for each
  fs::path snapshot_;
  replicated_state state_; // of the snapshot
  decltype(machine_traits::unwrap) unwrap_ = state_.machine.traits().unwrap;
  surviving_failures failures_{options_.fail_slots};
  fs::path model_;                  // see `initial_state`
  bool has_later_snapshot_ = false; // with the effects of a failed slot
  std::vector<surviving_commands::piece> pieces_;
  restore_report report_;
};

} // namespace

cluster restore_survivors(const restore_tools& tools, const cluster& file, const survivor_options& options,
                          const fs::path& directory, const std::function<void(const restore_report&)>& on_report) {
  check_target(tools.files, directory);
  survivor_restore restore{tools, file, options, directory};
  restore.read();
  on_report(restore.report());
  return restore.create(directory);
}

} // namespace synod
