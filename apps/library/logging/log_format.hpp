// The formats of log lines.
#pragma once

#include <spdlog/formatter.h>

#include <climits>
#include <memory>

namespace synod {

/// Writes to a pipe are atomic up to this size.
constexpr size_t max_log_line_bytes = PIPE_BUF;

/// Returns a formatter whose lines have at most `max_log_line_bytes`. Control characters never start another line.
///
/// - With `json`, a line is an object with time, level, node and message, and a field for each `name=value` in the message. A
///   value ends at the next such pair, at `;` or at `)`, unless it is quoted. Whole numbers become JSON numbers.
/// - With `journal`, a line starts with its priority (sd-daemon(3)). A text line then omits the time, which the journal adds.
std::unique_ptr<spdlog::formatter> make_log_formatter(bool json, bool journal);

} // namespace synod
