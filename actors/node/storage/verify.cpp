#include "synod/actors/node/storage/verify.hpp"

#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/membership.hpp"
#include "synod/actors/node/storage/peer_identities.hpp"
#include "synod/actors/replica/failures/frontier_files.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/records/durable_message.hpp"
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
    std::error_code is_no_file;
    auto size = fs::file_size(directory / name, is_no_file);
    if (is_no_file || name.ends_with(unfinished_suffix))
      continue;
    if (auto words = read_message_words(files, directory / name))
      on_finding({role, name + " is intact"});
    else if (size % copy_unit_bytes == 0 && size <= durable_message_limit_bytes)
      on_finding({role, text_of(words.error()), true});
    else
      on_finding({role, name + " was not checked, because it is no stored value; if it has been one, the node cannot start"});
  }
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
    if (role.verify && fs::is_directory(directory / name, ignored))
      role.verify({files, directory, cluster, node, record_finding, make_progress, (*identity)->getClusterId()});
  for (std::string name : (*identity)->getRequiredEntries())
    if (auto* role = known.role(name);
        !(role && role->verify) && !data_directory::is_node_file(name) && fs::is_directory(directory / name, ignored))
      verify_role_files(files, directory / name, record_finding);
  return good;
}

} // namespace synod
