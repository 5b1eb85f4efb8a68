// Turns a command line into the public options, and those into the options of a process.
#pragma once

#include "synod/apps/library/command_line/program_options.hpp"
#include "synod/apps/library/embedding/node.hpp"
#include "synod/apps/library/process/process.hpp"

namespace synod {

/// Has no logger, because `synod-node` and an embedding program choose it differently.
node_options node_options_of(const node_program_options& given);

process_options process_options_of(const embedding_options& given);
process_options process_options_of(const node_options& given);

/// Returns a function that passes only the first call of all its copies on, for the `on_fatal` of several groups.
std::function<void(const std::string&)> once_only(std::function<void(const std::string&)> on_fatal);

} // namespace synod
