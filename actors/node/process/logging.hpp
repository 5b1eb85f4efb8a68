// The logger of a node.
#pragma once

#include <spdlog/spdlog.h>

#include <memory>
#include <string>

namespace synod {

/// Returns a logger that writes to standard error and never waits for its reader. While standard error is not writable, lines are
/// dropped; their number is logged afterwards. Lines are truncated to 4096 bytes.
///
/// `level` is trace, debug, info, warn, error or off. With `json`, each line is an object with time, level, node and message.
std::shared_ptr<spdlog::logger> make_logger(const std::string& node, const std::string& level, bool json);

} // namespace synod
