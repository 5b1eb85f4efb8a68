#include "synod/actors/node/process/startup.hpp"

#include "synod/actors/node/storage/shared_settings.hpp"
#include "synod/actors/node/storage/stored_commands.hpp"
#include "synod/actors/role/command_table.hpp"
#include "synod/actors/role/error_text.hpp"
#include "synod/actors/role/internal/durable_message.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

namespace {

/// Returns whether a start has completed, or a role has stored data. Other files may remain from a start that failed.
bool has_run(disk& files, const std::filesystem::path& path, const node_description& node) {
  auto names = files.list(path);
  return data_directory::is_sealed(files, path)
         || (names && std::any_of(names->begin(), names->end(), [&](auto& name) { return node.has(name); }));
}

/// Returns why a node with this file cannot join the sender's cluster, or `nullopt`.
std::optional<std::string> check_cluster(const cluster& file, schema::Hello::Reader hello, const configurations& reported) {
  if (hello.getCluster() != file.name.c_str())
    return fmt::format("the peer belongs to cluster '{}', expected '{}'", hello.getCluster().cStr(), file.name);
  if (auto differs = disagreement(without_members(shared_settings_of(file)), without_members(hello.getSharedSettings().cStr())))
    return fmt::format("the cluster files differ: local=\"{}\" peer=\"{}\"", differs->first, differs->second);
  if (reported.empty())
    return "the peer sent no configuration";
  if (has_moved(reported, hello.getId(), address_of(hello))) // The stored addresses may be those of another cluster.
    return fmt::format("the peer does not run at its stored address; first run synod-ctl set-address {} {}, and likewise for "
                       "every other node that has moved",
                       hello.getNode().cStr(), to_string(address_of(hello)));
  return std::nullopt;
}

} // namespace

startup::startup(std::shared_ptr<const cluster> file, std::string name, std::filesystem::path directory)
  : file_{std::move(file)}, config_{file_}, name_{std::move(name)}, path_{std::move(directory)}, id_{file_->find(name_)->id} {
  members_.begin(*file_);
}

caf::error startup::load(disk& files, bool joins) {
  members_ = {};
  if (auto problem = members_.read(files, path_))
    return problem;
  auto file = *file_;
  auto identity = read_message<schema::Identity>(files, path_ / data_directory::identity_file); // `check` reports any error.
  has_stored_id_ = identity && (*identity)->getNode() == name_.c_str();
  std::string settings = has_stored_id_ ? (*identity)->getSharedSettings().cStr() : "";
  if (has_stored_id_)
    set_id(file, (*identity)->getId());
  file.origin = origin_in(settings);
  adopt_first_values(file, settings);
  if (auto differs = members_.role_mismatch(file, id_))
    return invalid_input(*differs);
  auto is_initial_member = members_.empty() && has_run(files, path_, *file.find(name_));
  if (is_initial_member && has_stored_id_)
    use_initial_members(file, members_in(settings));
  if (is_initial_member && joins)
    warnings_.push_back("--join is ignored, because the data directory belongs to an initial member of a cluster; data-dir="
                        + path_.string());
  if (members_.empty() && (is_initial_member || !joins))
    members_.begin(file);
  use(std::move(file));
  return caf::none;
}

/// Moves the node to the front, because an edited file may give its id to another node.
void startup::set_id(cluster& file, node_id id) {
  auto own = std::find_if(file.nodes.begin(), file.nodes.end(), [this](auto& node) { return node.name == name_; });
  own->id = id_ = id;
  std::rotate(file.nodes.begin(), own, own + 1);
}

/// Replaces the file's other members by those with which the directory was created. The file may show a change that this node has
/// missed. Only a decided configuration proves that, and trusting the file could create a second majority.
void startup::use_initial_members(cluster& file, const std::vector<member>& stored) {
  auto edited = file;
  std::erase_if(file.nodes, [&](auto& node) {
    auto is_stored = std::any_of(stored.begin(), stored.end(), [&](auto& known) { return known.name == node.name; });
    return node.name != name_ && (is_stored || node.has_paxos_role());
  });
  for (auto& known : stored) {
    if (known.name == name_)
      continue;
    auto* listed = edited.find(known.name);
    auto& added = file.nodes.emplace_back(listed ? *listed : node_description{known.name, 0, {}, {}, {}});
    added.id = known.id;
    std::erase_if(added.roles, [](auto& role) { return role == "acceptor" || role == "leader" || role == "replica"; });
    added.roles.insert(added.roles.end(), known.roles.begin(), known.roles.end());
  }
  if (auto differs = disagreement(shared_settings_of(file), shared_settings_of(edited)))
    warnings_.push_back(
      fmt::format("the data directory was created with other members than the cluster file lists: directory=\"{}\" file=\"{}\". "
                  "This node uses "
                  "those of the directory until a peer reports a decided change, because only synod-ctl changes members",
                  differs->first, differs->second));
}

void startup::use(cluster file) {
  file_ = std::make_shared<const cluster>(std::move(file));
  config_ = must_join() ? file_ : std::make_shared<const cluster>(members_.now(*file_, id_));
}

caf::error startup::join(schema::Hello::Reader hello, node_id random_id) {
  auto file = *file_;
  file.origin = origin_in(hello.getSharedSettings().cStr());
  adopt_first_values(file, hello.getSharedSettings().cStr());
  auto reported = configurations_of(hello.getConfigurations());
  if (auto reason = check_cluster(file, hello, reported))
    return invalid_input(
      fmt::format("cannot join through node {} at {}: {}", hello.getNode().cStr(), to_string(address_of(hello)), *reason));
  auto is_used = [&](node_id id) { return id == 0 || reported.knows(id) || reported.latest().removed().contains(id); };
  if (has_stored_id_ && is_used(id_))
    return invalid_input(fmt::format("{}: an earlier start without --join has used this directory; empty it", path_.string()));
  while (is_used(random_id))
    ++random_id;
  if (!has_stored_id_) // Otherwise an interrupted start has already drawn the id.
    set_id(file, random_id);
  members_.join(std::move(reported));
  use(std::move(file));
  return caf::none;
}

data_directory::owner startup::owner() const {
  return {config_->name, name_, id_, shared_settings_of(*config_), members_.overrides_file()};
}

caf::error startup::check(disk& files) const {
  return data_directory{}.check(files, path_, owner());
}

caf::error startup::start_roles(const registry& definitions, const environment_ptr& host, const state_machine& machine,
                                launcher& steps) {
  if (auto problem = check_commands(machine.commands()))
    return invalid_input(*problem);
  release_ = release{machine};
  if (auto problem = steps.claim())
    return problem;
  if (auto problem = open(host->files(), host->random()))
    return problem;
  if (auto problem = check_stored_commands(host->files(), path_, machine))
    return problem;
  auto actors = steps.start_actor_directory();
  for (auto& role : self().roles) {
    auto spawn = [&] {
      return definitions.role(role)->spawn(
        {own_identity(), config_->options_of(role), host, directory_.has_stored(role), actors, role});
    };
    if (auto problem = steps.start_role(role, spawn))
      return with_context(fmt::format("node {}: role {} failed to start", name_, role), problem);
  }
  auto record_number = self().has("acceptor") ? steps.last_record() : uint64_t{0};
  return record_number ? seal(host->files(), host->random(), *record_number) : record_number.error();
}

/// Initializes an empty directory with `random_token`, counts the start, and stores the members.
caf::error startup::open(disk& files, uint64_t random_token) {
  if (auto problem = directory_.open(files, path_, owner(), random_token))
    return problem;
  if (auto problem = known_->open(files, path_))
    return problem;
  if (auto stored = read_message<schema::LastBackup>(files, path_ / node_manager::last_backup_file)) // The file is optional.
    last_backup_ms_ = (*stored)->getTime();
  return members_.needs_storing() ? members_.remember(files, path_)() : caf::error{};
}

caf::error startup::seal(disk& files, uint64_t random, uint64_t record_number) {
  if (auto problem = directory_.seal(files, self().roles))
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
  options.directory = path_;
  options.self = id_;
  options.token = directory_.token();
  options.known = known_;
  options.last_backup_ms = last_backup_ms_;
  options.own_release = release_;
  options.host = &host;
  options.files = &host.files();
  options.seed = host.random();
  return options;
}

std::vector<std::string> startup::warnings() const {
  auto all = warnings_;
  if (auto differs = members_.contradiction(*file_))
    all.push_back(*differs + "; using the decided configuration instead of the cluster file");
  for (auto& mismatch : members_.address_mismatches(*file_, id_))
    all.push_back(mismatch);
  return all;
}

} // namespace synod
