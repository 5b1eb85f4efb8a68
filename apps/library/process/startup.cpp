#include "synod/apps/library/process/startup.hpp"

#include "synod/actors/acceptor/log/log_scan.hpp"
#include "synod/actors/node/storage/shared_settings.hpp"
#include "synod/actors/node/storage/stored_commands.hpp"
#include "synod/actors/replica/failures/frontier_files.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/actors/role/hosting/system_random.hpp"
#include "synod/actors/role/machine/command_table.hpp"
#include "synod/actors/role/machine/self_raising.hpp"
#include "synod/actors/role/records/durable_message.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

template <class Content>
caf::error damage_in(disk& files, const std::filesystem::path& path) {
  auto found = read_message<Content>(files, path);
  return !found && found.error() == caf::sec::invalid_argument ? found.error() : caf::error{};
}

/// Returns the error for a necessary file that is missing, shortened, or damaged in both copies. Read errors may pass, so they
/// are left to the start.
caf::error find_lost_file(disk& files, const data_directory& directory) {
  auto& path = directory.path();
  for (auto& damage : {damage_in<schema::Incarnation>(files, path / data_directory::incarnation_file),
                       damage_in<schema::KnownNodes>(files, path / peer_identities::file_name),
                       damage_in<schema::KnownConfigurations>(files, path / membership::file_name),
                       damage_in<schema::LogExtent>(files, path / "acceptor" / "extent")})
    if (damage)
      return damage;
  if (auto abstained = frontier_files::read_abstentions(files, path, directory.id());
      !abstained && abstained.error() == caf::sec::invalid_argument)
    return abstained.error();
  auto missing = directory.has_stored("acceptor") ? missing_log_file(files, path / "acceptor") : caf::error{};
  return missing == caf::sec::invalid_argument ? missing : caf::error{};
}

/// A restart cannot supply a missing permission, so that is the user's mistake.
caf::error role_failure(const std::string& context, const caf::error& cause) {
  return with_context(context, is_forbidden(cause) ? invalid_input(text_of(cause)) : cause);
}

/// Returns false if the node has never accepted a peer, and could never decide a slot alone.
bool may_have_taken_part(const membership& members, const peer_identities& accepted, node_id self) {
  if (!accepted.all().empty() || members.was_removed(self))
    return true;
  return members.is_member(self) && (members.number() > 0 || members.all().latest().quorum().satisfied_by({self}));
}

} // namespace

node_id random_node_id() {
  return std::max<node_id>(1, static_cast<node_id>(system_random()));
}

startup::startup(std::shared_ptr<const cluster> file, std::string name, std::filesystem::path directory)
  : file_{std::move(file)},
    config_{file_},
    name_{std::move(name)},
    id_{file_->find(name_)->id},
    directory_{std::move(directory), file_->name, name_} {}

cluster startup::file_with(node_id id, uint64_t cluster_id, const std::string& shared_settings) const {
  auto file = *file_;
  file.id = cluster_id;
  for (auto& node : file.nodes)
    if (node.name == name_ || node.id == id) // Another node's id is only a placeholder, and must not hide this node.
      node.id = node.name == name_ ? id : ~id;
  adopt_first_values(file, shared_settings);
  for (auto& [role, options] : file.role_options)
    options.fit_into(file.memory_bytes);
  return file;
}

caf::error startup::load(disk& files, bool reads_log) {
  members_ = {};
  lost_file_ = {};
  if (auto problem = directory_.read(files, file_->find(name_)->roles); problem || directory_.id() == 0)
    return problem;
  id_ = directory_.id();
  file_ = std::make_shared<const cluster>(file_with(id_, directory_.cluster_id(), directory_.shared_settings()));
  config_ = file_;
  if (directory_.is_empty())
    return caf::none;
  if (auto differs = disagreement(directory_.shared_settings(), shared_settings_of(*file_)))
    return invalid_input(
      fmt::format("{}: was created with \"{}\", but the node's settings say \"{}\". Undo this edit: leases, window, "
                  "session lifetime and state machine options are fixed",
                  path().string(), differs->first, differs->second));
  lost_file_ = directory_.defect() ? caf::error{} : find_lost_file(files, directory_);
  if (reads_log && !defect() && directory_.has_stored("acceptor"))
    lost_file_ = read_log_end(files)();
  if (auto problem = members_.read(files, path(), directory_.cluster_id()); problem && (!defect() || is_unreadable(lost_file_)))
    return problem;
  if (refusal()) // A restore or an export may still read the directory.
    return caf::none;
  if (auto differs = members_.role_mismatch(*file_, id_))
    return invalid_input(*differs);
  if (!defect())
    config_ = std::make_shared<const cluster>(members_.now(*file_, id_));
  else if (is_unreadable(lost_file_) && (!file_->self_healing || rule().peers().empty()))
    return runtime_failure(*defect()
                           + ". The next start may succeed. If the error lasts, replace this node while a majority runs, or else "
                             "restore the cluster with past-gaps");
  else if (!file_->self_healing || rule().peers().empty())
    return invalid_input(
      *defect()
      + ". Put the latest data directory back. If it is lost and a majority runs, move this one "
        "aside, list a running member in the node's settings, start the node, and add it. Otherwise restore the cluster");
  return caf::none;
}

std::function<caf::error()> startup::read_log_end(disk& files) const {
  const log_segments::options log{
    .directory = path() / "acceptor", .cluster = file_->name, .node = name_, .cluster_id = directory_.cluster_id()};
  return [&files, log] { return unreadable_log_end(files, log); };
}

std::function<caf::error()> startup::reread(disk& files) const {
  return is_unreadable(lost_file_) ? read_log_end(files) : nullptr;
}

std::optional<std::string> startup::defect() const {
  if (lost_file_)
    return text_of(lost_file_);
  return members_.has_left() ? path().string() + ": its node was replaced in the cluster" : directory_.defect();
}

std::optional<std::string> startup::refusal() const {
  if (directory_.is_second_cluster())
    return second_cluster_error(path() / data_directory::second_cluster_file);
  if (members_.is_retired(*file_->find(name_)))
    return removed_node_error(name_, path());
  return std::nullopt;
}

caf::error startup::open(disk& files, const std::function<node_id()>& draw_id, uint64_t random) {
  auto problem = load(files, true);
  if (auto why = problem ? std::nullopt : refusal())
    return invalid_input(*why);
  if (!problem)
    problem = directory_.open(files, draw_id);
  if (!problem && directory_.is_empty())
    problem = load(files);
  if (problem)
    return problem;
  random_ = random;
  next_id_ = defect() ? draw_id() : id_;
  if (!must_wait() || !rule().peers().empty())
    return caf::none;
  auto bootstrapped = rule().on_poll({});
  return bootstrapped ? enter(files, *bootstrapped) : caf::error{};
}

caf::error startup::enter(disk& files, const initial_cluster& found) {
  if (auto problem = defect() ? directory_.set_aside(files, next_id_, self().roles) : caf::error{})
    return problem;
  if (found.is_id_used)
    next_id_ = std::max<node_id>(1, static_cast<node_id>(random_));
  // A node without a Paxos role has promised nothing, so it needs no replacement.
  auto* namesake = found.members.latest().find(name_);
  auto id = namesake && !self().has_paxos_role() && !description_of(*namesake, *file_).has_paxos_role() ? namesake->id : next_id_;
  members_.begin(found.members, id);
  if (auto problem = members_.remember(files, path(), found.id)())
    return problem;
  if (auto problem = directory_.enter(files, file_with(id, found.id, found.shared_settings), id))
    return problem;
  return load(files);
}

caf::error startup::start_roles(const registry& definitions, const environment_ptr& host, state_machine& sample,
                                launcher& steps) {
  const auto machine = sample.traits();
  if (auto problem = check_commands(machine))
    return invalid_input(*problem);
  release_ = release{machine};
  if (auto problem = count_start(host->files()))
    return problem;
  start_of_release_ = {automatic_version(sample, machine), directory_.incarnation(), host->wall_clock_ms()};
  start_of_release_.continue_stored(host->files(), path());
  auto may_have_log = !steps.has_links() || may_have_taken_part(members_, *known_, id_);
  auto commands = check_stored_commands(host->files(), path(), machine, may_have_log);
  if (!commands && !is_unreadable(commands.error())) // A bad block must not prevent the start.
    return commands.error();
  if (commands)
    commands_ = std::move(*commands);
  else
    host->log().warn(
      "{}; this start cannot check that the program still has the commands of its log; if that recurs, delete the file",
      text_of(commands.error()));
  auto actors = steps.start_actor_directory();
  for (auto& role : self().roles) {
    auto spawn = [&] {
      return definitions.role(role)->spawn(
        {own_identity(), config_->options_of(role), host, directory_.has_stored(role), actors, role, &definitions});
    };
    if (auto problem = steps.start_role(role, spawn)) {
      auto* hint = directory_.has_previous() ? " (if space is short, move the directory 'previous' to another disk)" : "";
      return role_failure(fmt::format("node {}: role {} failed to start{}", name_, role, hint), problem);
    }
  }
  auto record_number = self().has("acceptor") ? steps.last_record() : uint64_t{0};
  return record_number ? seal(host->files(), host->random(), *record_number) : record_number.error();
}

caf::error startup::finish(disk& files, const caf::error& loaded) const {
  return loaded ? role_failure(fmt::format("node {}: role replica failed to start", name_), loaded)
                : store_commands(files, path(), commands_);
}

caf::error startup::count_start(disk& files) {
  if (auto problem = directory_.count_start(files))
    return problem;
  if (auto problem = known_->open(files, path()))
    return problem;
  // After a kill or a failed sync, only the page cache may have the members.
  if (auto problem = members_.remember(files, path(), directory_.cluster_id())(); problem && !is_disk_full(problem))
    return problem;
  if (auto stored = read_message<schema::LastBackup>(files, path() / node_manager::last_backup_file)) // The file is optional.
    last_backup_ms_ = (*stored)->getTime();
  crashes_ = crash_count::read(files, path());
  return caf::none;
}

caf::error startup::seal(disk& files, uint64_t random, uint64_t record_number) {
  if (auto problem = directory_.seal(files, *config_))
    return problem;
  if (auto problem = directory_.add_start(files, random, record_number))
    return problem;
  known_->own = directory_.history();
  return caf::none;
}

node_manager::options startup::node_options(environment& host) const {
  node_manager::options options;
  options.file = file_;
  options.members = members_;
  options.directory = path();
  options.self = id_;
  options.has_previous = directory_.has_previous();
  options.mark_as_older_copy = [marked = directory_, &host]() mutable { return marked.mark_as_older_copy(host.files()); };
  options.known = known_;
  options.last_backup_ms = last_backup_ms_;
  options.crashes = crashes_;
  options.start_of_release = start_of_release_;
  options.own_release = release_;
  options.host = &host;
  options.files = &host.files();
  options.seed = host.random();
  return options;
}

std::function<caf::error()> startup::accept_peer(const startup& other, disk& files) {
  known_->accept(other.self().id, other.self().name, other.known().own.current());
  return known_->store(files);
}

std::vector<std::string> startup::warnings() const {
  auto all = members_.address_mismatches(*file_, id_);
  if (auto differs = members_.contradiction(*file_))
    all.push_back(*differs + "; using the decided configuration instead of the cluster file");
  return all;
}

} // namespace synod
