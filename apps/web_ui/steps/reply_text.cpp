#include "synod/apps/web_ui/steps/reply_text.hpp"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cstdint>
#include <format>

namespace synod {

std::optional<std::string> check_typed_command(std::string_view command) {
  constexpr size_t max_bytes = 1000; // The address of a simulated run contains its commands.
  if (command.size() > max_bytes)
    return std::format("the command has {} bytes, and the web UI sends at most {}", command.size(), max_bytes);
  auto first = command.find_first_not_of(" \t");
  if (first == command.npos || command[first] == '*') // The gateway would wait for the rest of an array.
    return "expected a command, such as SET greeting hello";
  if (command.find_first_of(std::string_view{"\r\n\0", 3}) != command.npos)
    return R"(expected a command of one line; write a line break as \n between double quotes)";
  std::string name{command.substr(first, command.find_first_of(" \t", first) - first)};
  std::ranges::transform(name, name.begin(), [](unsigned char letter) { return std::toupper(letter); });
  if (name == "MULTI" || name == "WATCH" || name == "SELECT")
    return std::format("each command gets its own connection, so {} would have no effect; use redis-cli", name);
  return std::nullopt;
}

std::optional<std::string> first_reply_as_text(std::string_view bytes) {
  std::string text;
  for (int64_t missing = 1; missing > 0; --missing) {
    auto line_end = bytes.find("\r\n", 1);
    if (line_end == bytes.npos)
      return std::nullopt;
    auto type = bytes[0];
    auto line = bytes.substr(1, line_end - 1);
    bytes.remove_prefix(line_end + 2);
    int32_t size = 0;
    if (type == '$' || type == '*')
      std::from_chars(line.data(), line.data() + line.size(), size);
    if (type == '*' && size > 0) {
      missing += size;
      continue;
    }
    if (type == '$' && size >= 0) {
      if (bytes.size() < static_cast<size_t>(size) + 2)
        return std::nullopt;
      line = bytes.substr(0, static_cast<size_t>(size));
      bytes.remove_prefix(line.size() + 2);
    }
    text.append(size < 0 ? "(nil)" : type == '*' ? "(empty list)" : line).append(missing > 1 ? ", " : "");
  }
  return text;
}

} // namespace synod
