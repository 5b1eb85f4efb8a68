#include "synod/actors/role/diagnostics/system_errors.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"

#include <cerrno>
#include <system_error>

namespace synod {

caf::error system_failure(int number, std::string text) {
  switch (number) {
    case ENOENT:
    case ENOTDIR:
    case EISDIR:
    case ENXIO: // The path is a socket.
    case ELOOP:
    case ENAMETOOLONG:
    case EACCES:
    case EPERM:
      return invalid_input(std::move(text));
    default:
      return runtime_failure(std::move(text));
  }
}

caf::expected<std::filesystem::file_type> type_of_path(const std::filesystem::path& path) {
  std::error_code failure;
  auto type = std::filesystem::status(path, failure).type();
  if (failure && failure != std::errc::no_such_file_or_directory)
    return system_failure(failure.value(), path.string() + ": cannot be examined: " + failure.message());
  return type;
}

caf::expected<bool> path_exists(const std::filesystem::path& path) {
  auto type = type_of_path(path);
  if (!type)
    return type.error();
  return *type != std::filesystem::file_type::not_found;
}

} // namespace synod
