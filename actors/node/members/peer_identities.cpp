#include "synod/actors/node/members/peer_identities.hpp"

#include "synod/actors/role/internal/durable_message.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

namespace synod {

bool directory_history::contains(start seen) const {
  auto found = std::find_if(starts.begin(), starts.end(), [&](auto& x) { return x.number == seen.number; });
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
  for (auto each : (*found)->getNodes()) {
    if (each.getNode().size() == 0 || each.getToken() == 0)
      return damaged_message(path_);
    met_[each.getNode().cStr()] = {each.getToken(), {each.getStart(), each.getRecord()}, true};
  }
  return write_in_place(files, path_, content()); // An earlier process may have been killed before it had synced it.
}

std::optional<peer_identities::difference> peer_identities::differs(const tokens& told) const {
  for (auto& [node, x] : told)
    if (auto found = met_.find(node); found != met_.end() && found->second.token != x.token)
      return difference{node, found->second.token, x.token};
  return std::nullopt;
}

bool peer_identities::is_older_copy(const std::string& node, const directory_history& history) const {
  auto found = met_.find(node);
  if (found == met_.end() || found->second.latest.number == 0)
    return false;
  auto is_present = !history.starts.empty() && history.starts.back().number == found->second.latest.number;
  return !is_present && !history.contains(found->second.latest);
}

bool peer_identities::has(const tokens& told) const {
  return std::all_of(told.begin(), told.end(), [&](auto& x) {
    auto found = met_.find(x.first);
    return found != met_.end() && found->second.durably && x.second.start <= found->second.latest.number;
  });
}

std::function<caf::error()> peer_identities::remember(disk& files, const tokens& told) {
  for (auto& [node, x] : told) {
    auto& known = met_.try_emplace(node, meeting{x.token, {}, false}).first->second;
    if (x.start > known.latest.number)
      known = {known.token, {x.start, 0}, false};
  }
  return [&files, path = path_, content = content()] { return write_in_place(files, path, content); };
}

void peer_identities::remembered(const tokens& told) {
  for (auto& [node, x] : told)
    if (auto& known = met_.at(node); x.start == known.latest.number)
      known.durably = true;
}

caf::error peer_identities::remember_now(disk& files, const tokens& told) {
  if (has(told))
    return caf::none;
  if (auto failure = remember(files, told)())
    return failure;
  remembered(told);
  return caf::none;
}

void peer_identities::note_record(const std::string& node, directory_history::start latest) {
  auto found = met_.find(node);
  if (found == met_.end() || found->second.latest.number != latest.number || latest.record <= found->second.latest.record)
    return;
  found->second.latest.record = latest.record;
  has_new_records_ = true;
}

std::function<caf::error()> peer_identities::remember_records(disk& files) {
  return std::exchange(has_new_records_, false) ? remember(files, {}) : nullptr;
}

peer_identities::tokens peer_identities::all() const {
  tokens told;
  for (auto& [node, x] : met_)
    told.emplace(node, x.token);
  return told;
}

void peer_identities::write(schema::KnownNodes::Builder to) const {
  auto list = to.initNodes(static_cast<unsigned>(met_.size()));
  unsigned i = 0;
  for (auto& [node, x] : met_) {
    list[i].setNode(node);
    list[i].setStart(x.latest.number);
    list[i].setRecord(x.latest.record);
    list[i++].setToken(x.token);
  }
}

block_ptr peer_identities::content() const {
  builder<schema::KnownNodes> all;
  write(*all);
  return all.finish().content();
}

peer_identities::tokens tokens_of(schema::KnownNodes::Reader x) {
  peer_identities::tokens all;
  for (auto each : x.getNodes())
    all.emplace(each.getNode().cStr(), peer_identities::directory{each.getToken(), each.getStart()});
  return all;
}

directory_history history_of(capnp::List<schema::Start>::Reader starts, uint64_t record) {
  directory_history found{{}, record};
  for (auto each : starts)
    if (each.getNumber() != 0 && found.starts.size() < directory_history::max_starts)
      found.starts.push_back({each.getNumber(), each.getRecord()});
  return found;
}

void write(const directory_history& x, capnp::List<schema::Start>::Builder to) {
  unsigned i = 0;
  for (auto& each : x.starts) {
    to[i].setNumber(each.number);
    to[i++].setRecord(each.record);
  }
}

bool is_remembered(const node_description& x) {
  return x.has("acceptor") || x.has("leader");
}

std::string another_directory(const peer_identities::difference& x) {
  return fmt::format(
    "the data directory of node '{}' was wiped or replaced (token={:016x} expected={:016x}). The node has lost its "
    "promises and votes, so acknowledged writes could be lost if it took part. Put its original data directory back "
    "unchanged, or replace the node: start a node with a new name and --join, then run synod-ctl replace-node {} NAME",
    x.node, x.told, x.known, x.node);
}

std::string older_copy(const std::string& node) {
  return fmt::format("the data directory of node '{}' is an older copy: the node has run with another copy since. Acknowledged "
                     "writes could be lost if it took part. Put the latest directory back. If that is lost or also refused, "
                     "replace the node: start a node with a new name and --join, then run synod-ctl replace-node {} NAME",
                     node, node);
}

} // namespace synod
