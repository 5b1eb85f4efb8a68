#include "synod/actors/role/machine/aligned_arguments.hpp"

#include <cstring>

namespace synod {

void aligned_arguments::align() {
  constexpr auto word_bytes = sizeof(uint64_t);
  auto needs_copy = [](std::string_view argument) {
    return !argument.empty() && argument.size() % word_bytes == 0
           && reinterpret_cast<uintptr_t>(argument.data()) % word_bytes != 0;
  };
  size_t bytes = 0;
  for (auto argument : aligned_)
    bytes += needs_copy(argument) ? argument.size() : 0;
  if (bytes == 0)
    return;
  words_.resize(bytes / word_bytes);
  views_.assign(aligned_.begin(), aligned_.end());
  auto* free = reinterpret_cast<char*>(words_.data());
  for (auto& argument : views_)
    if (needs_copy(argument)) {
      std::memcpy(free, argument.data(), argument.size());
      argument = {free, argument.size()};
      free += argument.size();
    }
  aligned_ = views_;
}

} // namespace synod
