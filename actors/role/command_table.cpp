#include "synod/actors/role/command_table.hpp"

namespace synod {

std::string lower_case(std::string_view text) {
  std::string result{text};
  for (auto& letter : result)
    if (letter >= 'A' && letter <= 'Z')
      letter |= 0x20;
  return result;
}

std::string excerpt(std::string_view input, size_t max_bytes) {
  auto front = input.substr(0, max_bytes);
  return std::string{front.substr(0, front.find('\0'))};
}

std::string unknown_command_error(std::string_view name) {
  return "ERR unknown command '" + excerpt(name) + "'";
}

std::string wrong_arity_error(std::string_view name) {
  return "ERR wrong number of arguments for '" + lower_case(name) + "' command";
}

} // namespace synod
