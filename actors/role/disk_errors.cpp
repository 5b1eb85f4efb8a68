#include "synod/actors/role/disk_errors.hpp"

#include <caf/sec.hpp>

#include <algorithm>
#include <cerrno>

namespace synod {

namespace {

/// Returns 0 if the error has no errno value.
int errno_in(const caf::error& failure) {
  if (!failure)
    return 0;
  const auto& context = failure.context();
  return context.size() == 2 && context.match_element<int32_t>(1) ? context.get_as<int32_t>(1) : 0;
}

} // namespace

caf::error file_error(std::string text, int why) {
  if (why == ENOSPC || why == EDQUOT)
    return disk_full_error(std::move(text));
  return caf::make_error(caf::sec::runtime_error, std::move(text), static_cast<int32_t>(why));
}

bool is_missing_file(const caf::error& failure) {
  return errno_in(failure) == ENOENT || errno_in(failure) == ENOTDIR;
}

bool is_forbidden(const caf::error& failure) {
  return errno_in(failure) == EACCES || errno_in(failure) == EPERM;
}

// ext4 and XFS report a wrong checksum of their metadata as EBADMSG, and other damage of it as EUCLEAN. The block layer reports a
// medium error as ENODATA, and a failed integrity check as EILSEQ.
bool is_unreadable(const caf::error& failure) {
  auto why = errno_in(failure);
  return why == EIO || why == EBADMSG || why == EUCLEAN || why == ENODATA || why == EILSEQ;
}

caf::expected<bool> find_entry(disk& files, const std::filesystem::path& directory, std::string_view name) {
  auto names = files.list(directory);
  if (!names && !is_missing_file(names.error()))
    return names.error();
  return names && std::ranges::contains(*names, name);
}

} // namespace synod
