#include "synod/actors/node/health/crash_count.hpp"

#include "synod/actors/role/records/durable_message.hpp"
#include "synod/messages/node.capnp.h"

namespace synod {

uint32_t crash_count::read(disk& files, const std::filesystem::path& directory) {
  auto stored = read_message<schema::Crashes>(files, directory / file_name);
  return stored ? (*stored)->getCount() : 0;
}

std::function<caf::error()> crash_count::store(disk& files, const std::filesystem::path& directory, uint32_t count) {
  builder<schema::Crashes> built;
  built->setCount(count);
  return
    [&files, path = directory / file_name, content = built.finish().content()] { return write_in_place(files, path, content); };
}

void crash_count::take_back_start(disk& files, const std::filesystem::path& directory, uint32_t before) {
  if (auto stored = read(files, directory); stored != before && stored > 0)
    store(files, directory, stored - 1)();
}

} // namespace synod
