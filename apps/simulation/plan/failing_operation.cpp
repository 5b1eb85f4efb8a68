#include "synod/apps/simulation/plan/failing_operation.hpp"

#include <spdlog/fmt/fmt.h>

#include <charconv>
#include <string_view>
#include <utility>

namespace synod::simulation {

std::optional<failing_operation> failing_operation::parse(const std::string& text) {
  failing_operation found;
  auto digits = std::string_view{text}.substr(text.rfind(':') + 1);
  if (std::from_chars(digits.data(), digits.data() + digits.size(), found.number).ec != std::errc{})
    return std::nullopt;
  if (!text.starts_with("all:") && text.front() >= 'a' && text.front() <= 'z')
    found.host = static_cast<uint32_t>(text.front() - 'a');
  for (auto kind : {disk_operation::read, disk_operation::write, disk_operation::sync}) {
    found.kind = kind;
    if (found.text() == text)
      return found;
  }
  return std::nullopt;
}

std::string failing_operation::text() const {
  return fmt::format("{}:{}:{}", host ? std::string(1, static_cast<char>('a' + *host)) : "all",
                     disk_operation_names.at(std::to_underlying(kind)), number);
}

} // namespace synod::simulation
