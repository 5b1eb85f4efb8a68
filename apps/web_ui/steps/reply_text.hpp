// The commands that a person types for a Redis port, and their replies as text.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace synod {

/// Returns why `command` cannot be sent as one inline command, or `nullopt`.
std::optional<std::string> check_typed_command(std::string_view command);

/// Returns the first reply of `bytes`, which are in RESP2, as text. Returns `nullopt` if bytes are missing.
std::optional<std::string> first_reply_as_text(std::string_view bytes);

} // namespace synod
