// The operations of synod-ctl, for a node of this process. embedding/node.hpp describes their results and exceptions.
#pragma once

#include "synod/apps/library/embedding/embedding.hpp"

namespace synod::administration {

node_status status(embedding& host, const std::string& node);
std::string metrics(embedding& host, const std::string& node);
std::string lead(embedding& host, const std::string& node);
std::string bootstrap(embedding& host, const std::string& node, const cluster& config);
std::string add_node(embedding& host, const std::string& node, const cluster& config, const cluster_node& added);
void backup(embedding& host, const std::string& node, const std::filesystem::path& file);
std::string raise_version(embedding& host, const std::string& node);
std::string release_engine(embedding& host, const std::string& node);
std::string apply(embedding& host, const std::string& node, const cluster& file);
std::string remove_node(embedding& host, const std::string& node, const std::string& removed);

} // namespace synod::administration
