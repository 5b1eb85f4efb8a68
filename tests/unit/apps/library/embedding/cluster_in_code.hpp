// Real nodes without a cluster file.
#pragma once

#include "apps/library/embedding/embedded_fixture.hpp"

namespace synod::embedding_test {

/// Three addresses, of which each node lists only some.
struct cluster_in_code {
  cluster_node listed(char name) const {
    return {{name}, "127.0.0.1:" + std::to_string(free.ports.at(static_cast<size_t>(name - 'a')))};
  }
  cluster_options list_of(std::string_view names) const {
    cluster_options all{"shop", {}, {secret}, "[acceptor]\nsegment-size = \"64KiB\""};
    for (auto name : names)
      all.nodes.push_back(listed(name));
    return all;
  }
  /// The first name is the node's own.
  node_options options(std::string_view names) const {
    auto made = free.options({names[0]});
    made.config_file.clear();
    made.client.timeout = patience;
    made.cluster = list_of(names);
    return made;
  }

  cluster_on_ports free{"abc"};
  std::string secret = R"(a "quoted" \secret' = [#])";
};

template <class Error>
std::string error_of(const std::function<void()>& action) {
  try {
    action();
  } catch (const Error& why) {
    return why.what();
  }
  return "no error";
}

inline bool has(const std::string& text, std::string_view part) {
  return text.contains(part);
}

} // namespace synod::embedding_test
