// The text format of Prometheus.
#pragma once

#include "synod/messages/status.hpp"

#include <map>
#include <set>
#include <string>
#include <vector>

namespace synod::http {

/// Turns status entries into the text of /metrics, in version 0.0.4 of the format. Each series has the label `node`.
///
/// Bound: `max_series` for each node. Further entries are omitted, like those whose name is already in use with another meaning.
/// `synod_omitted_entries` counts both. Synod's own entries come first, so those of users are omitted first.
class metrics_text {
public:
  static constexpr const char* content_type = "text/plain; version=0.0.4; charset=utf-8";
  static constexpr size_t max_series = 500;

  /// `of_port` has the entries of the HTTP port that serves the node.
  void add(const std::string& cluster, schema::NodeStatus::Reader status, schema::RoleStatus::Reader of_port);
  std::string text() const;

private:
  struct family {
    std::string type;
    std::string help;
    std::string lines{};
  };

  void add_entries(schema::RoleStatus::Reader part);
  void add_interrupted_command(schema::ReplicaFacts::Reader facts);
  void add_problems(const std::vector<schema::RoleStatus::Reader>& parts);
  void add_histogram(const std::string& name, schema::Entry::Reader entry);
  family* claim(const std::string& name, const char* type, std::string_view help, size_t series);
  void add_line(family& to, std::string_view name, std::string_view labels, std::string_view value) const;

  std::map<std::string, family> families_;

  // of the node that is being added
  std::string node_label_;
  std::set<std::string> claimed_;
  size_t series_ = 0;
  size_t omitted_ = 0;
};

/// Returns the name of an entry's metric. The unit becomes a suffix, and times are in seconds.
std::string metric_name(std::string_view role, schema::Entry::Reader entry);

} // namespace synod::http
