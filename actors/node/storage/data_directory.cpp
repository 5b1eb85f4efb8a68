#include "synod/actors/node/storage/data_directory.hpp"

#include "synod/actors/node/storage/local_file.hpp"
#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/node/storage/peer_identities.hpp"
#include "synod/actors/node/storage/shared_settings.hpp"
#include "synod/actors/node/storage/volume_entries.hpp"
#include "synod/actors/replica/failures/frontier_files.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/diagnostics/system_errors.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/messages/log.capnp.h"

#include <spdlog/fmt/ranges.h>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

namespace synod {

namespace fs = std::filesystem;

namespace {

bool has(const std::vector<std::string>& names, const std::string& name) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

/// Returns whether the entry belongs to the file system or is an unfinished file left by a crash.
bool is_ignored_entry(const std::string& name) {
  return is_volume_entry(name) || name.ends_with(unfinished_suffix);
}

/// Returns whether a required entry is a file. All others are directories of roles.
bool is_file(const std::string& name) {
  return name == data_directory::incarnation_file || name == peer_identities::file_name || name == membership::file_name;
}

caf::expected<bool> contains_data(disk& files, const fs::path& directory) {
  auto names = files.list(directory);
  if (!names)
    return names.error();
  return !std::all_of(names->begin(), names->end(), is_ignored_entry);
}

} // namespace

bool data_directory::is_node_file(const std::string& name) {
  return is_file(name) || name == identity_file || name == "commands" || name == "crashes" || name == "last-backup"
         || name == "release-start" || name == second_cluster_file || name == frontier_files::directory_name;
}

caf::error data_directory::wrong_directory(const std::string& problem) const {
  return invalid_input(path_.string() + ": " + problem);
}

// -- reading ------------------------------------------------------------------

caf::error data_directory::read(disk& files, const std::vector<std::string>& roles) {
  *this = {path_, cluster_name_, node_name_};
  if (auto problem = files.make_directory(path_))
    return problem;
  auto names = files.list(path_);
  if (!names)
    return names.error();
  if (!has(*names, identity_file)) {
    auto other = std::find_if_not(names->begin(), names->end(), is_ignored_entry);
    if (other == names->end())
      return caf::none;
    return wrong_directory("is not empty and not a data directory (it has no file 'identity', but '" + *other
                           + "'); if a restore was interrupted, repeat it");
  }
  is_second_cluster_ = has(*names, second_cluster_file);
  auto previous = files.list(path_ / previous_directory);
  has_previous_ = previous && has(*previous, identity_file); // An operator may have a directory of that name.
  if (auto problem = read_identity(files))
    return problem;
  return is_empty() ? caf::error{} : find_missing(files, *names, roles);
}

bool data_directory::can_restore(schema::Identity::Reader identity) {
  return identity.getFormatVersion() >= oldest_format_version && identity.getFormatVersion() <= format_version;
}

std::optional<std::string> data_directory::check_format(schema::Identity::Reader identity) {
  auto found = identity.getFormatVersion();
  if (found == format_version)
    return std::nullopt;
  auto* advice = found > format_version ? "keep the directory, and use it with the later release that wrote it"
                 : can_restore(identity)
                   ? "stop all nodes, and restore the cluster from their directories into a new one (see upgrades.md)"
                   : "keep the directory, and use it with the program that wrote it";
  return fmt::format("has format version {}, but a node of this release needs version {}; {}", found, format_version, advice);
}

std::string data_directory::shared_settings_in(disk& files, const fs::path& path) {
  auto found = read_message<schema::Identity>(files, path / identity_file);
  return found ? (*found)->getSharedSettings().cStr() : ""; // `read` reports the error.
}

caf::error data_directory::read_identity(disk& files) {
  auto found = read_message<schema::Identity>(files, path_ / identity_file);
  if (!found)
    return found.error();
  auto& known = **found;
  if (auto reason = check_format(known))
    return wrong_directory(*reason);
  if (known.getCluster() != cluster_name_.c_str() || known.getNode() != node_name_.c_str())
    return wrong_directory(std::string{"belongs to node '"} + known.getNode().cStr() + "' of cluster '"
                           + known.getCluster().cStr() + "', not to node '" + node_name_ + "' of cluster '" + cluster_name_
                           + "'");
  state_ = known.getState();
  id_ = known.getId();
  cluster_id_ = known.getClusterId();
  shared_settings_ = known.getSharedSettings().cStr();
  if (state_ == state::EMPTY && known.getRequiredEntries().size() > 0) // Such a directory must never count for a bootstrap.
    return damaged_message(path_ / identity_file);
  for (auto name : known.getRequiredEntries())
    required_entries_.emplace(name.cStr());
  return caf::none;
}

caf::error data_directory::find_missing(disk& files, const std::vector<std::string>& names,
                                        const std::vector<std::string>& roles) {
  for (auto& required_entry : std::set{required_entries_}) {
    caf::expected<bool> there{has(names, required_entry)};
    if (*there && !is_file(required_entry))
      there = contains_data(files, path_ / required_entry);
    if (!there)
      return there.error();
    if (*there)
      continue;
    if (is_node_file(required_entry) || required_entry == "acceptor" || required_entry == "replica" || has(roles, required_entry))
      missing_entries_.push_back(required_entry);
    else
      required_entries_.erase(required_entry);
  }
  return caf::none;
}

std::optional<std::string> data_directory::defect() const {
  if (state_ == state::OLDER_COPY)
    return path_.string() + ": " + older_copy_error(node_name_);
  if (missing_entries_.empty())
    return std::nullopt;
  return fmt::format("{}: is incomplete: missing {} (had data at the last start)", path_.string(),
                     fmt::join(missing_entries_, ", "));
}

// -- changing the state -------------------------------------------------------

caf::error data_directory::open(disk& files, const std::function<node_id()>& draw_id) {
  if (id_ == 0)
    id_ = draw_id();
  if (auto problem = write_identity(files, path_)) // An earlier process may have been killed before it had synced the file.
    return problem;
  return state_ == state::MOVING ? move_entries(files) : caf::error{};
}

caf::error data_directory::enter(disk& files, const cluster& config, node_id id) {
  state_ = state::IN_USE;
  id_ = id;
  cluster_id_ = config.id;
  if (auto problem = write_incarnation(files))
    return problem;
  return seal(files, config);
}

caf::error data_directory::mark_as_older_copy(disk& files) {
  state_ = state::OLDER_COPY;
  return write_identity(files, path_);
}

/// Moves only entries that a node creates, because the directory is deleted later.
caf::error data_directory::set_aside(disk& files, node_id next_id, const std::vector<std::string>& roles) {
  auto previous = path_ / previous_directory;
  auto names = files.list(path_);
  if (!names)
    return names.error();
  auto has_earlier = has(*names, previous_directory) ? contains_data(files, previous) : false;
  if (!has_earlier)
    return has_earlier.error();
  auto problem = *has_earlier ? files.remove(previous) : caf::error{};
  if (!problem)
    problem = files.make_directory(previous);
  if (!problem)
    problem = write_identity(files, previous);
  if (problem)
    return problem;
  state_ = state::MOVING;
  id_ = next_id;
  required_entries_.insert(roles.begin(), roles.end());
  required_entries_.insert({peer_identities::file_name, frontier_files::directory_name});
  return open(files, {});
}

caf::error data_directory::move_entries(disk& files) {
  auto names = files.list(path_);
  if (!names)
    return names.error();
  for (auto& name : std::exchange(required_entries_, {}))
    if (auto problem = has(*names, name) ? files.rename(path_ / name, path_ / previous_directory / name) : caf::error{})
      return problem;
  for (auto& directory : {path_ / previous_directory, path_})
    if (auto problem = files.sync_directory(directory))
      return problem;
  state_ = state::EMPTY;
  return write_identity(files, path_);
}

caf::error data_directory::write_identity(disk& files, const fs::path& directory) const {
  builder<schema::Identity> identity;
  identity->setFormatVersion(format_version);
  identity->setCluster(cluster_name_);
  identity->setNode(node_name_);
  identity->setId(id_);
  identity->setClusterId(cluster_id_);
  identity->setState(state_);
  identity->setSharedSettings(shared_settings_);
  auto list = identity->initRequiredEntries(static_cast<unsigned>(required_entries_.size()));
  unsigned i = 0;
  for (auto& required_entry : required_entries_)
    list.set(i++, required_entry);
  return write_in_place(files, directory / identity_file, identity.finish().content());
}

// -- starts -------------------------------------------------------------------

caf::error data_directory::count_start(disk& files) {
  auto found = read_message<schema::Incarnation>(files, path_ / incarnation_file);
  if (!found)
    return found.error();
  incarnation_ = (*found)->getNumber() + 1;
  history_ = history_of((*found)->getStarts(), 0);
  return write_incarnation(files);
}

caf::error data_directory::add_start(disk& files, uint64_t number, uint64_t record_number) {
  auto& starts = history_.starts;
  if (starts.size() == directory_history::max_starts)
    starts.erase(starts.begin());
  starts.push_back({uint64_t{incarnation_} << 32 | (number & UINT32_MAX), record_number});
  history_.record_number = record_number;
  return write_incarnation(files);
}

caf::error data_directory::write_incarnation(disk& files) const {
  builder<schema::Incarnation> known;
  known->setNumber(incarnation_);
  write(history_, known->initStarts(directory_history::max_starts)); // A constant size lets a node start on a full disk.
  return write_in_place(files, path_ / incarnation_file, known.finish().content());
}

caf::error data_directory::seal(disk& files, const cluster& config) {
  auto before = required_entries_.size(); // The entry of a removed role stays while it has data, because the role may return.
  auto names = files.list(path_);
  if (!names)
    return names.error();
  for (auto& name : *names)
    if (is_file(name) || name == frontier_files::directory_name)
      required_entries_.insert(name);
  for (auto& role : config.find(id_)->roles)
    if (has(*names, role)) {
      auto stored = contains_data(files, path_ / role);
      if (!stored)
        return stored.error();
      if (*stored)
        required_entries_.insert(role);
    }
  auto earlier_settings = std::exchange(shared_settings_, shared_settings_of(config)); // A release may add an option.
  auto is_unchanged = required_entries_.size() == before && earlier_settings == shared_settings_;
  return is_unchanged ? caf::error{} : write_identity(files, path_);
}

// -- lock ---------------------------------------------------------------------

namespace {

caf::error lock_problem(const fs::path& directory, const char* doing, int number = errno) {
  return system_failure(number, text_of(file_problem(directory, doing, number)));
}

} // namespace

directory_lock::~directory_lock() {
  if (directory_ >= 0)
    ::close(directory_);
}

caf::error directory_lock::acquire(const fs::path& directory) {
  directory_ = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory_ < 0)
    return lock_problem(directory, "cannot open");
  if (::flock(directory_, LOCK_EX | LOCK_NB) != 0)
    return errno == EWOULDBLOCK ? runtime_failure(directory.string() + ": another process uses this data directory")
                                : lock_problem(directory, "cannot lock");
  struct stat held{};
  struct stat named{};
  if (::fstat(directory_, &held) != 0 || (::stat(directory.c_str(), &named) != 0 && errno != ENOENT))
    return lock_problem(directory, "cannot stat");
  if (held.st_dev != named.st_dev || held.st_ino != named.st_ino)
    return runtime_failure(directory.string() + ": was replaced by another directory while it was being locked");
  return caf::none;
}

} // namespace synod
