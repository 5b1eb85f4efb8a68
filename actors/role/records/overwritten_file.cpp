#include "synod/actors/role/records/overwritten_file.hpp"

#include <algorithm>

namespace synod {

caf::error create_for_overwrites(disk& files, const std::filesystem::path& path, std::span<const std::byte> part, size_t bytes) {
  unfinished_file file{files, path, overwritten_kind};
  caf::error failure;
  for (size_t offset = 0; offset < bytes && !failure; offset += part.size()) {
    const auto chunk = part.first(std::min(part.size(), bytes - offset));
    failure = file.append({&chunk, 1});
  }
  if (!failure)
    failure = file.finish();
  if (failure)
    file.discard();
  return failure;
}

} // namespace synod
