#include "synod/actors/node/storage/data_directory.hpp"

#include "synod/actors/node/storage/local_file.hpp"
#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/node/storage/peer_identities.hpp"
#include "synod/actors/node/storage/shared_settings.hpp"
#include "synod/actors/role/error_text.hpp"
#include "synod/actors/role/internal/durable_message.hpp"
#include "synod/messages/log.capnp.h"

#include <spdlog/fmt/fmt.h>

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
  return name == "lost+found" || name.ends_with(unfinished_suffix);
}

/// Returns whether a newly created data directory cannot contain this entry.
bool is_foreign(const std::string& name) {
  return name != data_directory::identity_file && !is_ignored_entry(name);
}

/// Returns whether a required entry is a file. All others are folders of roles.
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

caf::error data_directory::wrong_directory(const std::string& problem) const {
  return invalid_input(path_.string() + ": " + problem);
}

caf::error data_directory::check(disk& files, const fs::path& path, const owner& expected_owner) {
  path_ = path;
  owner_ = expected_owner;
  if (auto problem = files.make_directory(path_))
    return problem;
  auto names = files.list(path_);
  if (!names)
    return names.error();
  if (auto problem = check_identity(files, *names))
    return problem;
  return check_complete(files, *names);
}

caf::error data_directory::open(disk& files, const fs::path& path, const owner& expected_owner, uint64_t fresh_token) {
  if (auto problem = check(files, path, expected_owner))
    return problem;
  auto names = files.list(path_);
  if (!names)
    return names.error();
  if (!has(*names, identity_file)) {
    token_ = fresh_token | 1; // Never 0.
    if (auto problem = write_identity(files))
      return problem;
  }
  return increment_incarnation(files, *names);
}

caf::error data_directory::make(disk& files, const fs::path& path, const owner& expected_owner, uint64_t fresh_token,
                                const std::vector<std::string>& roles) {
  path_ = path;
  owner_ = expected_owner;
  token_ = fresh_token | 1;
  if (auto problem = write_incarnation(files))
    return problem;
  return seal(files, roles);
}

std::optional<std::string> data_directory::check_format(schema::Identity::Reader identity) {
  if (identity.getFormatVersion() == format_version)
    return std::nullopt;
  return fmt::format("has format version {}, but this program supports only version {}; keep the directory, and use it with the "
                     "program that wrote it",
                     identity.getFormatVersion(), format_version);
}

std::string data_directory::shared_settings_in(disk& files, const fs::path& path) {
  auto found = read_message<schema::Identity>(files, path / identity_file);
  return found ? (*found)->getSharedSettings().cStr() : ""; // `check` reports the error.
}

bool data_directory::is_sealed(disk& files, const fs::path& path) {
  auto found = read_message<schema::Identity>(files, path / identity_file);
  return found && (*found)->getRequiredEntries().size() > 0;
}

caf::error data_directory::check_identity(disk& files, const std::vector<std::string>& names) {
  if (!has(names, identity_file)) {
    auto other = std::find_if(names.begin(), names.end(), is_foreign);
    if (other == names.end())
      return caf::none;
    return wrong_directory("is not empty and not a data directory (it has no file 'identity', but '" + *other + "')");
  }
  auto found = read_message<schema::Identity>(files, path_ / identity_file);
  if (!found)
    return found.error();
  auto& known = **found;
  if (auto reason = check_format(known))
    return wrong_directory(*reason);
  if (known.getCluster() != owner_.cluster.c_str() || known.getNode() != owner_.node.c_str())
    return wrong_directory(std::string{"belongs to node '"} + known.getNode().cStr() + "' of cluster '"
                           + known.getCluster().cStr() + "', not to node '" + owner_.node + "' of cluster '" + owner_.cluster
                           + "'");
  if (known.getId() != owner_.id) // Under a second id, the node's votes could count twice.
    return wrong_directory("belongs to the node with id " + std::to_string(known.getId()) + ", and '" + owner_.node + "' has id "
                           + std::to_string(owner_.id) + " in the cluster file");
  std::string original = known.getSharedSettings().cStr(), now = owner_.shared_settings;
  if (owner_.decided) {
    original = without_members(original);
    now = without_members(now);
  }
  if (auto differs = disagreement(original, now))
    return wrong_directory(
      "was created with \"" + differs->first + "\", but the cluster file says \"" + differs->second
      + "\". Undo this edit: leases, window, session lifetime and state machine options are fixed. To change the "
        "roles acceptor, leader or replica, replace the node (synod-ctl replace-node)");
  is_identity_current_ = known.getSharedSettings() == owner_.shared_settings.c_str();
  token_ = known.getToken();
  for (auto name : known.getRequiredEntries())
    required_entries_.emplace(name.cStr());
  return caf::none;
}

caf::error data_directory::check_complete(disk& files, const std::vector<std::string>& names) const {
  std::vector<std::string> missing;
  for (auto& required_entry : required_entries_) {
    caf::expected<bool> there{has(names, required_entry)};
    if (*there && !is_file(required_entry))
      there = contains_data(files, path_ / required_entry);
    if (!there)
      return there.error();
    if (!*there)
      missing.push_back(required_entry);
  }
  if (missing.empty())
    return caf::none;
  return wrong_directory(fmt::format("is incomplete: missing {} (present at the last start). Without its promises and votes, "
                                     "the node could lose acknowledged writes: bring back the missing files, or replace the "
                                     "node (synod-ctl replace-node)",
                                     fmt::join(missing, ", ")));
}

caf::error data_directory::write_identity(disk& files) const {
  builder<schema::Identity> identity;
  identity->setFormatVersion(format_version);
  identity->setCluster(owner_.cluster);
  identity->setNode(owner_.node);
  identity->setId(owner_.id);
  identity->setToken(token_);
  identity->setSharedSettings(owner_.shared_settings);
  auto list = identity->initRequiredEntries(static_cast<unsigned>(required_entries_.size()));
  unsigned i = 0;
  for (auto& required_entry : required_entries_)
    list.set(i++, required_entry);
  return write_in_place(files, path_ / identity_file, identity.finish().content());
}

caf::error data_directory::increment_incarnation(disk& files, const std::vector<std::string>& names) {
  auto file = path_ / incarnation_file;
  if (has(names, incarnation_file)) {
    auto found = read_message<schema::Incarnation>(files, file);
    if (!found)
      return found.error();
    incarnation_ = (*found)->getNumber();
    history_ = history_of((*found)->getStarts(), 0);
  } else if (auto other = std::find_if(names.begin(), names.end(), is_foreign); other != names.end()) {
    // The file is written before any role stores data. Counting from 1 again would reuse ballots (C1).
    return invalid_input(file.string() + ": is missing, although '" + *other + "' exists: the data directory is damaged");
  }
  ++incarnation_;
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

caf::error data_directory::seal(disk& files, const std::vector<std::string>& roles) {
  auto before = required_entries_.size(); // Entries of roles that the node no longer has stay, because a role may return.
  required_entries_.insert({incarnation_file, peer_identities::file_name});
  auto names = files.list(path_);
  if (!names)
    return names.error();
  if (has(*names, membership::file_name))
    required_entries_.insert(membership::file_name);
  for (auto& role : roles)
    if (has(*names, role)) {
      auto stored = contains_data(files, path_ / role);
      if (!stored)
        return stored.error();
      if (*stored)
        required_entries_.insert(role);
    }
  return required_entries_.size() == before && is_identity_current_ ? caf::error{} : write_identity(files);
}

// -- lock ---------------------------------------------------------------------

namespace {

/// Returns whether the path still refers to the open descriptor.
bool is_at(int opened, const fs::path& path) {
  struct stat held {};
  struct stat named {};
  return ::fstat(opened, &held) == 0 && ::stat(path.c_str(), &named) == 0 && held.st_dev == named.st_dev
         && held.st_ino == named.st_ino;
}

} // namespace

directory_lock::~directory_lock() {
  if (directory_ >= 0)
    ::close(directory_);
}

caf::error directory_lock::acquire(const fs::path& directory) {
  directory_ = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory_ < 0)
    return file_problem(directory, "cannot open");
  if (::flock(directory_, LOCK_EX | LOCK_NB) != 0)
    return errno == EWOULDBLOCK ? runtime_failure(directory.string() + ": another process uses this data directory")
                                : file_problem(directory, "cannot lock");
  if (!is_at(directory_, directory))
    return runtime_failure(directory.string() + ": was replaced by another directory while it was being locked");
  return caf::none;
}

} // namespace synod
