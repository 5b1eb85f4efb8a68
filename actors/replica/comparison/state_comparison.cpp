#include "synod/actors/replica/comparison/state_comparison.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/records/durable_message.hpp"

#include <algorithm>

namespace synod {

namespace {

constexpr const char* digest_file_name = "digest";

state_digest digest_in(schema::StateDigest::Reader report) {
  return {report.getSlotOut(), report.getFormat(), report.getDigest()};
}

} // namespace

state_comparison::state_comparison(schema::StateDigest::Reader stored)
  : own_{digest_in(stored)}, is_quarantined_{stored.getQuarantined()} {}

void state_comparison::on_report(schema::StateDigest::Reader report) {
  others_[report.getNode()] = digest_in(report);
}

state_comparison::verdict state_comparison::judge(const node_set& replicas, node_id self) const {
  std::map<node_id, uint64_t> hashes;
  for (auto& [node, digest] : others_)
    if (replicas.contains(node) && digest.is_comparable_with(own_))
      hashes[node] = digest.hash;
  return vote(own_.hash, hashes, replicas, self);
}

state_comparison::verdict state_comparison::vote(uint64_t own, const std::map<node_id, uint64_t>& others,
                                                 const node_set& replicas, node_id self) {
  if (others.empty())
    return verdict::none;
  std::map<uint64_t, size_t> votes{{own, replicas.contains(self)}}; // by value
  for (auto& [node, value] : others)
    ++votes[value];
  for (auto& [value, count] : votes)
    if (2 * count > replicas.size())
      return value == own ? verdict::agreed : verdict::outvoted;
  return votes.size() == 1 ? verdict::agreed : verdict::disputed;
}

node_set state_comparison::differing(const node_set& replicas) const {
  node_set found;
  for (auto& [node, digest] : others_)
    if (replicas.contains(node) && digest.is_comparable_with(own_) && digest.hash != own_.hash)
      found.insert(node);
  return found;
}

message<schema::StateDigest> state_comparison::report(node_id self) const {
  builder<schema::StateDigest> built;
  built->setNode(self);
  built->setSlotOut(own_.slot_out);
  built->setFormat(own_.format);
  built->setDigest(own_.hash);
  built->setQuarantined(is_quarantined_);
  return built.finish();
}

std::filesystem::path digest_path(const std::filesystem::path& directory) {
  return directory / digest_file_name;
}

caf::expected<state_comparison> read_comparison(disk& files, const std::filesystem::path& directory, node_id owner) {
  auto names = files.list(directory);
  if (!names)
    return names.error();
  if (std::find(names->begin(), names->end(), digest_file_name) == names->end())
    return state_comparison{};
  auto stored = read_message<schema::StateDigest>(files, digest_path(directory));
  if (!stored)
    return stored.error();
  // A quarantine stays, because the state that it condemns may have been copied with the file.
  if (owner != 0 && (*stored)->getNode() != owner && !(*stored)->getQuarantined())
    return invalid_input(digest_path(directory).string() + ": was written by another node");
  return state_comparison{**stored};
}

} // namespace synod
