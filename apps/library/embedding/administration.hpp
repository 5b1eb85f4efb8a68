// The operations of synod-ctl, for a node of this process. embedding/node.hpp describes their results and exceptions.
#pragma once

#include "synod/apps/library/embedding/node.hpp"
#include "synod/apps/library/process/process.hpp"

namespace synod::administration {

node_status status(process& host, const std::string& node);
std::vector<node_status::problem> cluster_problems(process& host, const std::string& node);
std::optional<std::string> why_not_stop(process& host, const std::string& node);
comparison_report compare_states(process& host);
std::string step_down(process& host, const std::string& node);
std::string metrics(process& host, const std::string& node);
std::string lead(process& host, const std::string& node);
std::string bootstrap(process& host, const std::string& node);
std::string add_node(process& host, const std::string& node, const cluster_node& added);
void backup(process& host, const std::string& node, const std::filesystem::path& file);
std::string raise_version(process& host, const std::string& node);
std::string release_engine(process& host, const std::string& node);
std::string apply(process& host, const std::string& node, const cluster& file);
std::string remove_node(process& host, const std::string& node, const std::string& removed);

} // namespace synod::administration
