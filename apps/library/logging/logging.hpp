// The logger of a node.
#pragma once

#include <spdlog/spdlog.h>

#include <memory>
#include <string>

namespace synod {

/// Returns a logger that writes to standard error and never waits for its reader. While standard error is not writable, lines are
/// dropped; their number is logged afterwards.
///
/// `level` is trace, debug, info, warn, error or off. log_format.hpp describes the lines.
std::shared_ptr<spdlog::logger> make_logger(const std::string& node, const std::string& level, bool json);

} // namespace synod
