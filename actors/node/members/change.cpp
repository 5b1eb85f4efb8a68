#include "synod/actors/node/members/change.hpp"

#include "synod/actors/transport/tcp.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

namespace {

/// The next configuration while it is being edited. Each edit returns an error text, or `nullopt` on success.
class draft {
public:
  explicit draft(const configuration& current)
    : number_{current.number() + 1}, nodes_{current.nodes()}, removed_{current.removed()} {}

  std::optional<std::string> add(const std::string& name, const joiner_finder& joiners) {
    if (find(name) != nodes_.end())
      return fmt::format("node '{0}' is already a member; to replace it with a new node of that name, run replace-node {0}",
                         name);
    auto joined = joiners(name);
    lacks_joiner_ = joined.size() != 1;
    if (joined.empty())
      return fmt::format("node '{}' has not joined: start it with an empty data directory, --join, and a cluster file that lists "
                         "a running member",
                         name);
    if (joined.size() > 1)
      return fmt::format("{} nodes named '{}' have joined, among them those at {}:{} and {}:{}: stop all but one", joined.size(),
                         name, joined[0].host, joined[0].port, joined[1].host, joined[1].port);
    auto& added = joined.front();
    added.since = number_;
    auto same_id = std::find_if(nodes_.begin(), nodes_.end(), [&](auto& node) { return node.id == added.id; });
    if (same_id != nodes_.end())
      return fmt::format("node '{}' has id {}, like node '{}': ids must be unique", name, added.id, same_id->name);
    if (auto problem = address_error(added.name, added.host, added.port))
      return problem;
    nodes_.push_back(std::move(added));
    return std::nullopt;
  }

  std::optional<std::string> remove(const std::string& name) {
    auto found = find(name);
    if (found == nodes_.end())
      return unknown(name);
    removed_.insert(found->id);
    nodes_.erase(found);
    return std::nullopt;
  }

  std::optional<std::string> move(const std::string& name, const std::string& host, uint16_t port) {
    auto found = find(name);
    if (found == nodes_.end())
      return unknown(name);
    if (found->host == host && found->port == port)
      return fmt::format("node '{}' is already at {}:{}", name, host, port);
    if (auto problem = address_error(name, host, port))
      return problem;
    found->host = host;
    found->port = port;
    return std::nullopt;
  }

  bool lacks_joiner() const { return lacks_joiner_; }

  configuration finish() {
    std::sort(nodes_.begin(), nodes_.end(), [](auto& a, auto& b) { return a.id < b.id; });
    return {number_, std::move(nodes_), std::move(removed_)};
  }

private:
  std::optional<std::string> address_error(const std::string& name, const std::string& host, uint16_t port) const {
    if (host.empty() || port == 0 || is_any_address(host))
      return fmt::format("expected an address (HOST:PORT) at which other nodes can reach node '{}', found {}:{}", name, host,
                         port);
    for (auto& node : nodes_)
      if (node.name != name && node.host == host && node.port == port)
        return fmt::format("the address is in use: node '{}' is at {}:{}", node.name, host, port);
    return std::nullopt;
  }

  std::vector<member>::iterator find(const std::string& name) {
    return std::find_if(nodes_.begin(), nodes_.end(), [&](auto& node) { return node.name == name; });
  }

  std::string unknown(const std::string& name) const {
    std::string names;
    for (auto& node : nodes_)
      names += (names.empty() ? "" : ", ") + node.name;
    return fmt::format("unknown node '{}'; members are: {}", name, names);
  }

  uint64_t number_;
  std::vector<member> nodes_;
  node_set removed_;
  bool lacks_joiner_ = false;
};

std::string joining_node(schema::Change::Reader request) {
  return request.isAddNode()       ? request.getAddNode().cStr()
         : request.isReplaceNode() ? request.getReplaceNode().getBy().cStr()
                                   : "";
}

} // namespace

changed_configuration change(const configuration& current, schema::Change::Reader request, const joiner_finder& joiners) {
  draft next{current};
  std::optional<std::string> problem;
  switch (request.which()) {
    case schema::Change::ADD_NODE:
      problem = next.add(request.getAddNode().cStr(), joiners);
      break;
    case schema::Change::REMOVE_NODE:
      problem = next.remove(request.getRemoveNode().cStr());
      break;
    case schema::Change::REPLACE_NODE:
      problem = next.remove(request.getReplaceNode().getNode().cStr());
      if (!problem)
        problem = next.add(request.getReplaceNode().getBy().cStr(), joiners);
      break;
    case schema::Change::SET_ADDRESS: {
      auto address = request.getSetAddress();
      problem = next.move(address.getNode().cStr(), address.getHost().cStr(), address.getPort());
      break;
    }
    default:
      problem = "the request is not a configuration change";
  }
  if (problem)
    return {{}, std::move(problem), next.lacks_joiner()};
  auto made = next.finish();
  auto refusal = check_successor(made, current);
  return {std::move(made), std::move(refusal), false};
}

std::optional<configuration> as_decided(const configurations& members, schema::Change::Reader request, uint64_t number) {
  auto *decided = members.find(number), *before = members.find(number - 1);
  if (!decided || !before)
    return std::nullopt;
  auto made = change(*before, request, [decided](const std::string& name) {
    auto* added = decided->find(name);
    return added ? std::vector{*added} : std::vector<member>{};
  });
  // Compare only what the request changes, because configuration 0 has the addresses and roles of this node's cluster file.
  auto matches = !made.refusal && made.next.removed() == decided->removed();
  if (auto* added = decided->find(joining_node(request)))
    matches &= added->since == number;
  if (request.isSetAddress()) {
    auto wanted = request.getSetAddress();
    auto* moved = decided->find(std::string{wanted.getNode().cStr()});
    matches &= moved && wanted.getHost() == moved->host.c_str() && wanted.getPort() == moved->port;
  }
  return matches ? std::optional{*decided} : std::nullopt;
}

std::string leaving_node(schema::Change::Reader request) {
  return request.isRemoveNode()    ? request.getRemoveNode().cStr()
         : request.isReplaceNode() ? request.getReplaceNode().getNode().cStr()
                                   : "";
}

bool is_same_change(schema::Change::Reader first, schema::Change::Reader second) {
  return leaving_node(first) == leaving_node(second) && joining_node(first) == joining_node(second)
         && (!(leaving_node(first) + joining_node(first)).empty() || (first.isRaiseVersion() && second.isRaiseVersion()));
}

std::optional<std::string> missing_quorum(const configuration& next, const node_set& reachable) {
  auto among = [&](const node_set& members) {
    return static_cast<size_t>(
      std::count_if(members.begin(), members.end(), [&](auto member) { return reachable.contains(member); }));
  };
  auto needed = next.quorum(phase::accept).needed();
  if (auto alive = among(next.acceptors()); alive < needed)
    return fmt::format("{} of {} acceptors are reachable, but {} are needed", alive, next.acceptors().size(), needed);
  if (among(next.leaders()) == 0)
    return "no leader is reachable";
  if (among(next.replicas()) == 0)
    return "no replica is reachable";
  return std::nullopt;
}

} // namespace synod
