#include "synod/actors/library/embedding/storage_files.hpp"

#include "synod/actors/library/errors.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/replica/snapshots/snapshot_file.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/records/durable_message.hpp"

namespace synod {

std::optional<commit_position> position_of_mark(std::string_view mark) {
  auto described = read_mark(mark, {}, nullptr);
  return described ? std::optional{commit_position{described->origin.cluster_id, described->slot_out}} : std::nullopt;
}

record_file::record_file(std::filesystem::path path) : path_{std::move(path)}, files_{std::make_unique<local_disk>()} {}
record_file::~record_file() = default;

std::optional<std::string> record_file::read() const {
  if (std::error_code why; !std::filesystem::exists(path_, why) && !why)
    return std::nullopt;
  auto content = read_message<schema::StoredValue>(*files_, path_);
  if (!content && content.error() == caf::sec::invalid_argument)
    throw decode_error{text_of(content.error())};
  if (!content)
    throw error{text_of(content.error())};
  return std::string{view((*content)->getBytes())};
}

bool record_file::write(std::string_view bytes) {
  builder<schema::StoredValue> content;
  content->setBytes(as_data(bytes));
  auto failure = write_in_place(*files_, path_, content.finish().content());
  if (failure && !is_disk_full(failure))
    throw error{text_of(failure)};
  return !failure;
}

} // namespace synod
