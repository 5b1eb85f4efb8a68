#include "synod/actors/node/storage/verify.hpp"

#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/node/storage/peer_identities.hpp"
#include "synod/actors/node/storage/shared_settings.hpp"
#include "synod/actors/replica/failures/frontier_files.hpp"
#include "synod/actors/replica/snapshots/state_directory.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/actors/role/storage_format.hpp"
#include "synod/messages/log.capnp.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace fs = std::filesystem;

namespace {

/// Checks owner and completeness. Returns false if the format is not supported, so that further checks are meaningless.
bool verify_identity(disk& files, const fs::path& directory, const message<schema::Identity>& found,
                     const std::function<void(const finding&)>& on_finding) {
  data_directory checked{directory, found->getCluster().cStr(), found->getNode().cStr()};
  if (auto wrong = checked.read(files); wrong || checked.defect()) {
    on_finding({"identity", wrong ? text_of(wrong) : *checked.defect(), true});
    return !data_directory::check_format(*found);
  }
  on_finding({"identity", fmt::format("belongs to node '{}' (id {}) of cluster '{}' (id {:016x})", found->getNode().cStr(),
                                      found->getId(), found->getCluster().cStr(), found->getClusterId())});
  return true;
}

void verify_rest(disk& files, const fs::path& directory, uint64_t cluster_id,
                 const std::function<void(const finding&)>& on_finding) {
  constexpr auto incarnation = data_directory::incarnation_file;
  auto names = files.list(directory);
  if (!names)
    return on_finding({"identity", text_of(names.error()), true});
  auto has = [&](const char* name) { return std::find(names->begin(), names->end(), name) != names->end(); };
  if (has(incarnation)) {
    auto found = read_message<schema::Incarnation>(files, directory / incarnation);
    on_finding(found ? finding{incarnation, fmt::format("started {} times", (*found)->getNumber())}
                     : finding{incarnation, text_of(found.error()), true});
  }
  // A node that was killed while it entered its first cluster has the file already, but never reads it.
  if (auto problem = cluster_id == 0 ? caf::error{} : membership{}.read(files, directory, cluster_id))
    on_finding({membership::file_name, text_of(problem), true});
  if (has(peer_identities::file_name)) {
    auto found = read_message<schema::KnownNodes>(files, directory / peer_identities::file_name);
    on_finding(found ? finding{peer_identities::file_name, fmt::format("{} other nodes are known", (*found)->getNodes().size())}
                     : finding{peer_identities::file_name, text_of(found.error()), true});
  }
}

/// Checks the files that `stored` and `export_file` keep for users' roles. These consist of whole units, and have checksums. Any
/// other file may belong to a role with its own format.
void verify_role_files(disk& files, const fs::path& directory, const std::function<void(const finding&)>& on_finding) {
  auto role = directory.filename().string();
  auto names = files.list(directory);
  if (!names)
    return on_finding({role, text_of(names.error()), true});
  for (auto& name : *names) {
    std::error_code unknown; // Reading the file then reports the cause.
    auto size = fs::file_size(directory / name, unknown);
    if (unknown == std::errc::is_a_directory || unknown == std::errc::not_supported || name.ends_with(unfinished_suffix))
      continue;
    if (auto words = read_message_words(files, directory / name))
      on_finding({role, name + " is intact"});
    else if (unknown || (size % copy_unit_bytes == 0 && size <= durable_message_limit_bytes))
      on_finding({role, text_of(words.error()), true});
    else
      on_finding({role, name + " was not checked, because it is no stored value; if it has been one, the node cannot start"});
  }
}

/// Any program can check a database of Synod's own kind, and the program with the state machine can too.
finding verify_database(const registry& known, const std::string& machine, const fs::path& directory,
                        const progress& on_progress) try {
  auto* own = known.machine(machine);
  auto reader = known.database_reader() ? known.database_reader()(directory) : nullptr;
  if (!reader && own)
    reader = own->make(option_values{own->options}, 0);
  auto* storage = reader ? reader->traits().storage : nullptr;
  if (auto* format = storage ? storage->file_format() : nullptr; format && format->verify(directory, on_progress))
    return {"replica", "the database is intact"};
  return {"replica", "the database in the directory 'state' was not checked; synod-ctl compare-states reads all of it"};
} catch (const std::exception& why) {
  return {"replica", why.what() + std::string{"; to fetch the state of another replica, move the directory 'state' away"}, true};
}

/// Returns whether the directory exists. Reports a failure to find that out.
bool has_directory(const fs::path& path, const std::function<void(const finding&)>& on_finding) {
  std::error_code why;
  auto type = fs::status(path, why).type();
  if (type == fs::file_type::none)
    on_finding({path.filename().string(), path.string() + ": " + why.message(), true});
  return type == fs::file_type::directory;
}

} // namespace

bool verify_data_directory(const registry& known, disk& files, const fs::path& directory,
                           const std::function<void(const finding&)>& on_finding,
                           const std::function<progress(const std::string& what)>& make_progress) {
  auto good = true;
  const std::function<void(const finding&)> record_finding = [&](const finding& finding) {
    good &= !finding.is_problem;
    on_finding(finding);
  };
  auto cannot_verify = [&](const std::string& why) {
    on_finding({"identity", why, true});
    return false;
  };
  std::error_code ignored;
  if (!fs::is_directory(directory, ignored))
    return cannot_verify(directory.string() + ": is not a directory");
  directory_lock lock;
  if (auto wrong = lock.acquire(directory))
    return cannot_verify(text_of(wrong) + "; nothing was verified");
  auto identity = read_message<schema::Identity>(files, directory / data_directory::identity_file);
  if (!identity)
    return cannot_verify(text_of(identity.error()));
  if (!verify_identity(files, directory, *identity, record_finding))
    return good;
  verify_rest(files, directory, (*identity)->getClusterId(), record_finding);
  if (auto abstained = frontier_files::read_abstentions(files, directory, (*identity)->getId()); !abstained)
    record_finding({"replica", text_of(abstained.error()), true});
  std::string cluster = (*identity)->getCluster().cStr(), node = (*identity)->getNode().cStr();
  for (auto& [name, role] : known.roles())
    if (role.verify && has_directory(directory / name, record_finding))
      role.verify({files, directory, cluster, node, record_finding, make_progress, (*identity)->getClusterId()});
  if (auto database = directory / "replica" / state_directory::name; has_directory(database, record_finding))
    record_finding(verify_database(known, machine_in((*identity)->getSharedSettings().cStr()), database,
                                   make_progress("replica: the database")));
  for (std::string name : (*identity)->getRequiredEntries())
    if (auto* role = known.role(name);
        !(role && role->verify) && !data_directory::is_node_file(name) && has_directory(directory / name, record_finding))
      verify_role_files(files, directory / name, record_finding);
  return good;
}

} // namespace synod
