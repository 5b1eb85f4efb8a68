#include "synod/actors/node/members/peer_identities.hpp"

#include "synod/actors/role/internal/durable_message.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

namespace synod {

bool directory_history::contains(start seen) const {
  auto found = std::find_if(starts.begin(), starts.end(), [&](auto& start) { return start.number == seen.number; });
  if (found == starts.end())
    return starts.size() >= max_starts && seen.record <= starts.front().record;
  return seen.record <= (found + 1 == starts.end() ? record : found[1].record);
}

caf::error peer_identities::open(disk& files, const std::filesystem::path& directory) {
  path_ = directory / file_name;
  auto names = files.list(directory);
  if (!names)
    return names.error();
  if (std::find(names->begin(), names->end(), file_name) == names->end())
    return write_in_place(files, path_, content());
  auto found = read_message<schema::KnownNodes>(files, path_);
  if (!found)
    return found.error();
  for (auto node : (*found)->getNodes()) {
    if (node.getNode().size() == 0 || node.getToken() == 0)
      return damaged_message(path_);
    peers_[node.getNode().cStr()] = {node.getToken(), {node.getStart(), node.getRecord()}, true};
  }
  return write_in_place(files, path_, content()); // An earlier process may have been killed before it had synced it.
}

std::optional<peer_identities::difference> peer_identities::differs(const tokens& reported) const {
  for (auto& [node, claim] : reported)
    if (auto found = peers_.find(node); found != peers_.end() && found->second.token != claim.token)
      return difference{node, found->second.token, claim.token};
  return std::nullopt;
}

bool peer_identities::is_older_copy(const std::string& node, const directory_history& history) const {
  auto found = peers_.find(node);
  if (found == peers_.end() || found->second.latest.number == 0)
    return false;
  auto is_present = !history.starts.empty() && history.starts.back().number == found->second.latest.number;
  return !is_present && !history.contains(found->second.latest);
}

bool peer_identities::has(const tokens& reported) const {
  return std::all_of(reported.begin(), reported.end(), [&](auto& entry) {
    auto found = peers_.find(entry.first);
    return found != peers_.end() && found->second.is_durable && entry.second.start <= found->second.latest.number;
  });
}

std::function<caf::error()> peer_identities::remember(disk& files, const tokens& reported) {
  for (auto& [node, claim] : reported) {
    auto& known = peers_.try_emplace(node, peer_entry{claim.token, {}, false}).first->second;
    if (claim.start > known.latest.number)
      known = {known.token, {claim.start, 0}, false};
  }
  return [&files, path = path_, content = content()] { return write_in_place(files, path, content); };
}

void peer_identities::remembered(const tokens& reported) {
  for (auto& [node, claim] : reported)
    if (auto& known = peers_.at(node); claim.start == known.latest.number)
      known.is_durable = true;
}

caf::error peer_identities::remember_now(disk& files, const tokens& reported) {
  if (has(reported))
    return caf::none;
  if (auto failure = remember(files, reported)())
    return failure;
  remembered(reported);
  return caf::none;
}

void peer_identities::note_record(const std::string& node, directory_history::start latest) {
  auto found = peers_.find(node);
  if (found == peers_.end() || found->second.latest.number != latest.number || latest.record <= found->second.latest.record)
    return;
  found->second.latest.record = latest.record;
  has_new_records_ = true;
}

std::function<caf::error()> peer_identities::remember_records(disk& files) {
  return std::exchange(has_new_records_, false) ? remember(files, {}) : nullptr;
}

peer_identities::tokens peer_identities::all() const {
  tokens reported;
  for (auto& [node, known] : peers_)
    reported.emplace(node, known.token);
  return reported;
}

void peer_identities::write(schema::KnownNodes::Builder to) const {
  auto list = to.initNodes(static_cast<unsigned>(peers_.size()));
  unsigned i = 0;
  for (auto& [node, known] : peers_) {
    list[i].setNode(node);
    list[i].setStart(known.latest.number);
    list[i].setRecord(known.latest.record);
    list[i++].setToken(known.token);
  }
}

block_ptr peer_identities::content() const {
  builder<schema::KnownNodes> all;
  write(*all);
  return all.finish().content();
}

peer_identities::tokens tokens_of(schema::KnownNodes::Reader source) {
  peer_identities::tokens all;
  for (auto node : source.getNodes())
    all.emplace(node.getNode().cStr(), peer_identities::directory{node.getToken(), node.getStart()});
  return all;
}

directory_history history_of(capnp::List<schema::Start>::Reader starts, uint64_t record) {
  directory_history found{{}, record};
  for (auto start : starts)
    if (start.getNumber() != 0 && found.starts.size() < directory_history::max_starts)
      found.starts.push_back({start.getNumber(), start.getRecord()});
  return found;
}

void write(const directory_history& source, capnp::List<schema::Start>::Builder to) {
  unsigned i = 0;
  for (auto& start : source.starts) {
    to[i].setNumber(start.number);
    to[i++].setRecord(start.record);
  }
}

bool is_remembered(const node_description& described) {
  return described.has("acceptor") || described.has("leader");
}

std::string replaced_directory_error(const peer_identities::difference& mismatch) {
  return fmt::format(
    "the data directory of node '{}' was wiped or replaced (token={:016x} expected={:016x}). The node has lost its "
    "promises and votes, so acknowledged writes could be lost if it took part. Put its original data directory back "
    "unchanged (not a backup), or replace the node: start a node with a new name and --join, then run synod-ctl replace-node {} "
    "NAME",
    mismatch.node, mismatch.reported, mismatch.known, mismatch.node);
}

std::string older_copy_error(const std::string& node) {
  return fmt::format("the data directory of node '{}' is an older copy: the node has run with another copy since. Acknowledged "
                     "writes could be lost if it took part. Put the latest directory back. If that is lost or also refused, "
                     "replace the node: start a node with a new name and --join, then run synod-ctl replace-node {} NAME",
                     node, node);
}

} // namespace synod
