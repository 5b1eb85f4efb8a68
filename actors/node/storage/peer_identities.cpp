#include "synod/actors/node/storage/peer_identities.hpp"

#include "synod/actors/role/records/durable_message.hpp"

#include <spdlog/fmt/fmt.h>
#include <xxhash.h>

#include <algorithm>
#include <utility>

namespace synod {

namespace {

uint64_t hash_of_address(const endpoint& address) {
  auto text = to_string(address);
  return address.port == 0 ? 0 : XXH3_64bits(text.data(), text.size());
}

} // namespace

bool peer_identities::entry::was_at(const endpoint& announced) const {
  return address != 0 && address == hash_of_address(announced);
}

bool directory_history::contains(start seen) const {
  auto found = std::find_if(starts.begin(), starts.end(), [&](auto& start) { return start.number == seen.number; });
  if (found == starts.end())
    return starts.size() >= max_starts && seen.record_number <= starts.front().record_number;
  return seen.record_number <= (found + 1 == starts.end() ? record_number : found[1].record_number);
}

bool directory_history::has_written_without(start missing) const {
  auto is_later = [&](auto& start) { return start.number != missing.number && start.number >> 32 >= missing.number >> 32; };
  auto first = std::find_if(starts.begin(), starts.end(), is_later);
  return !starts.empty() && record_number > (first == starts.end() ? starts.back() : *first).record_number;
}

caf::error peer_identities::open(disk& files, const std::filesystem::path& directory) {
  path_ = directory / file_name;
  auto names = files.list(directory);
  if (!names)
    return names.error();
  if (std::find(names->begin(), names->end(), file_name) != names->end()) {
    auto found = read_message<schema::KnownNodes>(files, path_);
    if (!found)
      return found.error();
    for (auto node : (*found)->getNodes())
      if (node.getNode().size() == 0)
        return damaged_message(path_);
    peers_ = entries_of(**found);
  }
  return store_now(files); // An earlier process may have been killed before it had synced the file.
}

const peer_identities::entry* peer_identities::find(node_id node) const {
  auto found = peers_.find(node);
  return found == peers_.end() ? nullptr : &found->second;
}

bool peer_identities::is_older_copy(node_id node, const directory_history& history) const {
  auto lacks = [&](directory_history::start seen) {
    return seen.number != 0 && seen.number != history.current() && !history.contains(seen);
  };
  auto* known = find(node);
  return known && (lacks(known->seen) || lacks(known->reported));
}

// -- learning -----------------------------------------------------------------

void peer_identities::add_revision() {
  ++revision_;
  has_changed_ = true;
}

/// Returns null if the entry would be invalid.
peer_identities::entry* peer_identities::find_or_add(node_id node, const std::string& name) {
  if (name.empty())
    return nullptr;
  auto [found, is_new] = peers_.try_emplace(node, entry{name});
  if (is_new)
    add_revision();
  return &found->second;
}

void peer_identities::accept(node_id node, const std::string& name, uint64_t start, const endpoint& announced) {
  if (auto* known = find_or_add(node, name); known && start > known->seen.number) {
    known->seen = {start, 0};
    known->address = hash_of_address(announced);
    add_revision();
  }
}

bool peer_identities::add_report(node_id node, const entry& reported) {
  auto* known = find_or_add(node, reported.name);
  if (!known)
    return false;
  if (reported.has_voted_as_copy)
    note_voting_copy(node);
  note_record(node, reported.seen);
  if (reported.seen.number == known->seen.number || reported.seen <= known->reported)
    return false;
  known->reported = reported.seen;
  return has_changed_ = true;
}

void peer_identities::note_record(node_id node, directory_history::start latest) {
  auto found = peers_.find(node);
  if (found == peers_.end() || found->second.seen.number != latest.number
      || latest.record_number <= found->second.seen.record_number)
    return;
  found->second.seen.record_number = latest.record_number;
  has_changed_ = true;
}

void peer_identities::note_voting_copy(node_id node) {
  auto found = peers_.find(node);
  if (found != peers_.end() && !std::exchange(found->second.has_voted_as_copy, true))
    add_revision();
}

// -- storing ------------------------------------------------------------------

std::function<caf::error()> peer_identities::store(disk& files) {
  has_changed_ = false;
  builder<schema::KnownNodes> all;
  write(*all);
  return [&files, path = path_, content = all.finish().content()] { return write_in_place(files, path, content); };
}

caf::error peer_identities::store_now(disk& files) {
  auto failure = store(files)();
  if (!failure)
    stored(revision_);
  return failure;
}

void peer_identities::write(schema::KnownNodes::Builder to) const {
  auto list = to.initNodes(static_cast<unsigned>(peers_.size()));
  unsigned i = 0;
  for (auto& [node, known] : peers_) {
    auto written = list[i++];
    written.setId(node);
    written.setNode(known.name);
    written.setStart(known.seen.number);
    written.setRecord(known.seen.record_number);
    written.initReported().setNumber(known.reported.number);
    written.getReported().setRecord(known.reported.record_number);
    written.setHasVotedAsCopy(known.has_voted_as_copy);
    written.setAddress(known.address);
  }
}

peer_identities::entries entries_of(schema::KnownNodes::Reader source) {
  peer_identities::entries all;
  for (auto node : source.getNodes())
    all[node.getId()] = {node.getNode().cStr(),
                         {node.getStart(), node.getRecord()},
                         {node.getReported().getNumber(), node.getReported().getRecord()},
                         node.getHasVotedAsCopy(),
                         node.getAddress()};
  return all;
}

directory_history history_of(capnp::List<schema::Start>::Reader starts, uint64_t record_number) {
  directory_history found{{}, record_number};
  for (auto start : starts)
    if (start.getNumber() != 0 && found.starts.size() < directory_history::max_starts)
      found.starts.push_back({start.getNumber(), start.getRecord()});
  return found;
}

void write(const directory_history& source, capnp::List<schema::Start>::Builder to) {
  unsigned i = 0;
  for (auto& start : source.starts) {
    to[i].setNumber(start.number);
    to[i++].setRecord(start.record_number);
  }
}

std::string older_copy_error(const std::string& node) {
  return fmt::format(
    "the data directory of node '{}' is an older copy: the node has run with another copy since, so acknowledged "
    "writes could be lost if it took part",
    node);
}

std::string second_cluster_error(const std::filesystem::path& mark) {
  return fmt::format(
    "{}: is a copy from before the cluster has grown, and would serve as a second cluster. It may have acknowledged writes that "
    "the cluster lacks, so keep it. To join the cluster, move the directory aside, list a running member in the node's settings, "
    "and start the node. If the other nodes have no majority, "
    "restore the cluster from their directories, without this one. Only if this directory is the real one, "
    "stop the nodes that have joined its copy, and delete the file {}",
    mark.parent_path().string(),

    mark.string());
}

std::string voting_copy_error(const std::string& node) {
  return fmt::format("node {0} has taken part with an older copy of its data directory, so acknowledged writes may have been "
                     "lost; delete no data directory. If no majority serves, stop all nodes, and restore the cluster from all "
                     "directories. Otherwise compare the states, and check the data; then remove node {0}, "
                     "move its directory aside, start the node, and add it",
                     node);
}

} // namespace synod
