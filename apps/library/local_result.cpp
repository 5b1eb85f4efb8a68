#include "synod/apps/library/local_result.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

std::chrono::milliseconds checked_age(const reply_value& reply, std::chrono::milliseconds max_age) {
  std::chrono::milliseconds age{reply.elements.at(1).integer};
  if (age > max_age)
    throw not_performed{
      fmt::format("the result of the local read may be {} ms old, and at most {} ms are allowed", age.count(), max_age.count())};
  return age;
}

} // namespace synod
