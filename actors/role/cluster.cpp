#include "synod/actors/role/cluster.hpp"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <xxhash.h>

#include <algorithm>
#include <charconv>

namespace synod {

std::string to_string(const endpoint& address) {
  auto host = address.host.contains(':') ? "[" + address.host + "]" : address.host;
  return host + ":" + std::to_string(address.port);
}

std::optional<endpoint> parse_endpoint(const std::string& text, const char* default_host) {
  auto colon = text.rfind(':');
  if (colon == std::string::npos && !default_host)
    return std::nullopt;
  auto host = colon == std::string::npos ? std::string{default_host} : text.substr(0, colon);
  auto port = colon == std::string::npos ? text : text.substr(colon + 1);
  if (host.starts_with('[') && host.ends_with(']'))
    host = host.substr(1, host.size() - 2);
  else if (host.contains(':'))
    return std::nullopt;
  uint16_t number = 0;
  auto [end, failure] = std::from_chars(port.data(), port.data() + port.size(), number);
  if (host.empty() || port.empty() || failure != std::errc{} || end != port.data() + port.size())
    return std::nullopt;
  return endpoint{host, number};
}

bool is_loopback(const std::string& host) {
  in_addr four{};
  if (::inet_pton(AF_INET, host.c_str(), &four) == 1)
    return ntohl(four.s_addr) >> 24 == IN_LOOPBACKNET;
  in6_addr six{};
  if (::inet_pton(AF_INET6, host.c_str(), &six) == 1)
    return IN6_IS_ADDR_LOOPBACK(&six) || (IN6_IS_ADDR_V4MAPPED(&six) && six.s6_addr[12] == IN_LOOPBACKNET);
  return host == "localhost";
}

bool is_ip_address(const std::string& host) {
  in6_addr any{};
  return ::inet_pton(AF_INET, host.c_str(), &any) == 1 || ::inet_pton(AF_INET6, host.c_str(), &any) == 1;
}

const client_port* node_description::port(const std::string& key) const {
  auto found = std::ranges::find(ports, key, &client_port::key);
  return found == ports.end() ? nullptr : &*found;
}

bool node_description::has(const std::string& role) const {
  return std::find(roles.begin(), roles.end(), role) != roles.end();
}

node_id id_of_name(const std::string& name) {
  auto hash = XXH3_64bits(name.data(), name.size());
  return std::max<node_id>(1, static_cast<node_id>(hash ^ (hash >> 32)));
}

node_set cluster::nodes_with(const std::string& role) const {
  node_set found;
  for (auto& node : nodes)
    if (node.has(role))
      found.insert(node.id);
  return found;
}

std::string label_of(const std::string& name, const endpoint& address) {
  return (name.empty() ? "the seed " : "node " + name + " at ") + to_string(address);
}

std::vector<node_description> cluster::nodes_and_seeds() const {
  auto all = nodes;
  for (auto& seed : seeds)
    if (std::ranges::none_of(all, [&](auto& node) { return to_string(node.address) == to_string(seed); }))
      all.emplace_back().address = seed;
  return all;
}

const node_description& cluster::bootstrap_node() const {
  auto found = std::ranges::find_if(nodes, &node_description::has_paxos_role);
  return found == nodes.end() ? nodes.front() : *found; // A program's list may have only a node without such a role.
}

configurations cluster::members() const {
  if (!decided.empty())
    return decided;
  std::vector<member> all;
  for (auto& node : nodes) {
    all.push_back({node.id, node.name, node.address.host, node.address.port, node.roles, 0});
    std::sort(all.back().roles.begin(), all.back().roles.end());
  }
  std::sort(all.begin(), all.end(), [](auto& a, auto& b) { return a.id < b.id; }); // Ignore the order in the file.
  return configurations{configuration{0, std::move(all)}};
}

const node_description* cluster::find(node_id id) const {
  auto found = std::find_if(nodes.begin(), nodes.end(), [&](auto& node) { return node.id == id; });
  return found == nodes.end() ? nullptr : &*found;
}

const node_description* cluster::find(const std::string& node) const {
  auto found = std::find_if(nodes.begin(), nodes.end(), [&](auto& candidate) { return candidate.name == node; });
  return found == nodes.end() ? nullptr : &*found;
}

} // namespace synod
