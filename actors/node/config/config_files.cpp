#include "synod/actors/node/config/config_files.hpp"

#include "synod/actors/role/diagnostics/system_errors.hpp"

#include <caf/all.hpp>
#include <caf/detail/scope_guard.hpp>
#include <spdlog/fmt/fmt.h>

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <fstream>
#include <sstream>
#include <system_error>

namespace synod {

namespace {

constexpr size_t max_config_file_bytes = 1u << 20;
constexpr size_t min_secret_bytes = 16, max_secret_bytes = 1024;
constexpr size_t max_secrets = 16;

caf::error bad_config_file(const std::filesystem::path& file, const std::string& why) {
  return caf::make_error(caf::sec::invalid_argument, file.string() + ": " + why);
}

caf::error unreadable_config_file(const std::filesystem::path& file, int number = errno) {
  return system_failure(number, file.string() + ": cannot be read: " + std::generic_category().message(number));
}

caf::error check_directory_of(const std::filesystem::path& file) {
  auto directory = file.parent_path() / ".";
  struct stat info{};
  if (::stat(directory.c_str(), &info) != 0)
    return unreadable_config_file(file);
  if ((info.st_mode & (S_IWOTH | S_ISVTX)) != S_IWOTH)
    return caf::none;
  struct statvfs mounted{};
  if (::statvfs(directory.c_str(), &mounted) != 0)
    return unreadable_config_file(file);
  if ((mounted.f_flag & ST_RDONLY) != 0) // A container's volumes are often writable by mode, but mounted read-only.
    return caf::none;
  return bad_config_file(file,
                         "everybody on this host can replace it: expected a directory that others cannot write (chmod o-w)");
}

} // namespace

caf::expected<std::string> read_config_file(const std::filesystem::path& file, others_may allowed) {
  auto opened = ::open(file.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK); // Does not wait for the writer of a pipe.
  if (opened < 0)
    return unreadable_config_file(file);
  auto closer = caf::detail::make_scope_guard([opened] { ::close(opened); });
  struct stat info{};
  if (::fstat(opened, &info) != 0)
    return unreadable_config_file(file);
  if (!S_ISREG(info.st_mode))
    return bad_config_file(file, "cannot be read: expected a regular file");
  if (allowed != others_may::write && (info.st_mode & S_IWOTH) != 0)
    return bad_config_file(file, "everybody on this host can change it: expected a file that others cannot write (chmod o-w)");
  if (auto problem = allowed != others_may::write ? check_directory_of(file) : caf::error{})
    return problem;
  if (allowed == others_may::nothing && (info.st_mode & S_IROTH) != 0)
    return bad_config_file(file, "everybody on this host can read it: expected a file that others cannot read (chmod o=)");
  std::string text;
  for (std::array<char, 4096> chunk; text.size() <= max_config_file_bytes;) {
    auto count = ::read(opened, chunk.data(), chunk.size());
    if (count < 0)
      return unreadable_config_file(file);
    if (count == 0)
      return text;
    text.append(chunk.data(), static_cast<size_t>(count));
  }
  return bad_config_file(file, fmt::format("is too large: expected at most {} bytes", max_config_file_bytes));
}

caf::expected<std::vector<std::string>> read_secrets(const std::filesystem::path& file, bool may_be_empty) {
  auto text = read_config_file(file, others_may::nothing);
  if (!text)
    return text.error();
  std::vector<std::string> secrets;
  std::istringstream lines{*text};
  for (std::string line; std::getline(lines >> std::ws, line);) {
    line.erase(line.find_last_not_of(" \t\r") + 1);
    if (line.starts_with('#')) // A comment would otherwise be a secret that is easy to guess.
      continue;
    if (line.size() < min_secret_bytes || line.size() > max_secret_bytes)
      return bad_config_file(file,
                             fmt::format("expected {} to {} bytes in each line, found {}; synod-ctl make-secret prints a secret",
                                         min_secret_bytes, max_secret_bytes, line.size()));
    secrets.push_back(line);
  }
  if ((secrets.empty() && !may_be_empty) || secrets.size() > max_secrets)
    return bad_config_file(file, fmt::format("expected 1 to {} secrets, found {}", max_secrets, secrets.size()));
  return secrets;
}

caf::error check_secrets(const std::vector<std::string>& secrets, const std::string& name) {
  if (secrets.size() > max_secrets)
    return bad_config_file(name, fmt::format("expected at most {} secrets, found {}", max_secrets, secrets.size()));
  auto is_space = [](char letter) { return std::string_view{" \t\r\v\f"}.contains(letter); };
  for (size_t i = 0; auto& secret : secrets) {
    auto field = fmt::format("{}[{}]", name, i++);
    if (secret.size() < min_secret_bytes || secret.size() > max_secret_bytes)
      return bad_config_file(field,
                             fmt::format("expected {} to {} bytes, found {}", min_secret_bytes, max_secret_bytes, secret.size()));
    if (secret.find('\n') != secret.npos || is_space(secret.front()) || is_space(secret.back()) || secret.front() == '#')
      return bad_config_file(field, "expected a text that a secret file could hold for synod-ctl: one line, without white space "
                                    "at its ends, and without '#' at its start");
  }
  return {};
}

void forbid_core_dumps() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_CORE, &limit) == 0) {
    limit.rlim_cur = 0;
    ::setrlimit(RLIMIT_CORE, &limit);
  }
  std::ofstream{"/proc/self/coredump_filter"} << 0; // The kernel ignores the limit if it pipes core dumps to a program.
}

} // namespace synod
