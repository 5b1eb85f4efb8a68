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

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <ranges>
#include <sstream>
#include <system_error>

namespace synod {

namespace {

constexpr size_t max_config_file_bytes = 1u << 20;
constexpr size_t min_secret_bytes = 16, max_secret_bytes = 1024;
constexpr size_t max_secrets = 16;
constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";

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

caf::expected<std::string> read_bytes(const std::filesystem::path& file, others_may allowed) {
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

bool is_capital(char letter) {
  return letter >= 'A' && letter <= 'Z';
}

bool is_ascii_letter(char letter) {
  return is_capital(letter) || (letter >= 'a' && letter <= 'z');
}

bool is_decimal_digit(char letter) {
  return letter >= '0' && letter <= '9';
}

bool is_alphanumeric(char letter) {
  return is_ascii_letter(letter) || is_decimal_digit(letter);
}

/// Accepts "secret", "SECRET" and "ClusterSecret". Random letters soon have two capitals in a row.
bool is_written_like_word(std::string_view text) {
  auto are_capitals = [](char first, char second) { return is_capital(first) && is_capital(second); };
  return std::ranges::all_of(text, is_ascii_letter)
         && (std::ranges::all_of(text, is_capital) || std::ranges::adjacent_find(text, are_capitals) == text.end());
}

/// Returns whether the line consists of words, numbers and punctuation, such as "[cluster-secrets-2026]" or "========".
bool reads_like_title(std::string_view line) {
  constexpr size_t min_word_bytes = 4; // A generated password with punctuation has short runs of letters by chance.
  auto has_word = false;
  for (auto run : line | std::views::chunk_by([](char a, char b) { return is_alphanumeric(a) == is_alphanumeric(b); })) {
    std::string_view part{run};
    if (part == line && is_alphanumeric(part.front()))
      return is_written_like_word(part) && is_capital(part.front()) && !std::ranges::all_of(part, is_capital);
    if (!is_alphanumeric(part.front()) || std::ranges::all_of(part, is_decimal_digit))
      continue;
    if (!is_written_like_word(part))
      return false;
    has_word |= part.size() >= min_word_bytes;
  }
  return has_word || std::ranges::none_of(line, is_ascii_letter);
}

/// Returns whether the line has the output of make-secret, and something else.
bool surrounds_secret(std::string_view line) {
  constexpr size_t digits = 64;
  auto is_digit = [](char letter) { return is_decimal_digit(letter) || (letter >= 'a' && letter <= 'f'); };
  auto found = std::ranges::search_n(line, digits, true, {}, is_digit);
  return !found.empty() && !std::ranges::all_of(line, is_digit);
}

/// Returns why the author of a line may not have meant all of it as a secret, or `nullopt`.
std::optional<std::string> find_ambiguity(std::string_view line) {
  constexpr std::string_view comment_marks[] = {"//", "/*", ";", "--", "<!--"};
  if (std::ranges::any_of(comment_marks, [&](auto mark) { return line.starts_with(mark); }))
    return "starts like a comment";
  if (line.find_first_of(" \t") != line.npos)
    return "has white space, like a title, or a secret with a comment or a name";
  if (!std::ranges::all_of(line, [](char letter) { return letter >= '!' && letter <= '~'; }))
    return "has a character that is not printable ASCII";
  if (line.front() == line.back() && std::string_view{"\"'`"}.contains(line.front()))
    return "is in quotes";
  if (surrounds_secret(line))
    return "has other characters next to a secret";
  if (reads_like_title(line))
    return "reads like a title";
  return std::nullopt;
}

} // namespace

caf::expected<std::string> decode_text(std::string bytes, const std::string& name) {
  if (bytes.contains('\0'))
    return bad_config_file(name, "has zero bytes, like UTF-16 or DER: expected text in UTF-8");
  if (bytes.starts_with(byte_order_mark))
    bytes.erase(0, byte_order_mark.size());
  return bytes;
}

caf::expected<std::string> read_config_file(const std::filesystem::path& file, others_may allowed) {
  auto bytes = read_bytes(file, allowed);
  return bytes ? decode_text(std::move(*bytes), file.string()) : bytes;
}

caf::expected<std::string> read_password(const std::filesystem::path& file) {
  auto text = read_config_file(file);
  if (text)
    text->resize(std::min(text->size(), text->find_first_of("\r\n")));
  return text;
}

caf::expected<std::filesystem::path> expand_home(const std::filesystem::path& path, const std::filesystem::path& base) {
  auto& text = path.native();
  auto first = text.substr(0, text.find('/'));
  if (first != "~" && !(text.contains('/') && first.starts_with('~')) && !first.starts_with('$'))
    return path;
  auto refuse = [&](const std::string& why) {
    return bad_config_file(path, fmt::format("{}: expected an absolute path, or ./{} for that name itself", why, text));
  };
  if (first != "~")
    return refuse("no shell has replaced " + first);
  // Only a path that is known to be missing or empty has no data.
  if (std::error_code failure;
      !std::filesystem::is_empty(base / path, failure) && failure != std::errc::no_such_file_or_directory)
    return refuse("may mean the home directory, but a directory with the name '~' has data at this path");
  auto* home = std::getenv("HOME");
  if (!home || *home != '/')
    return refuse("the variable HOME names no directory");
  return std::filesystem::path{home + text.substr(1)};
}

caf::expected<std::vector<std::string>> read_secrets(const std::filesystem::path& file, bool may_be_empty) {
  auto bytes = read_bytes(file, others_may::nothing);
  auto text = bytes ? decode_text(*bytes, file.string()) : bytes;
  if (!text)
    return text.error();
  // Nodes of release 1.1.0 take the mark as part of a secret, so skipping it would split a cluster during its upgrade.
  if (bytes->starts_with(byte_order_mark))
    return bad_config_file(file.string() + ":1", "starts with a byte order mark (BOM), which could be part of a secret: expected "
                                                 "a file that is saved as UTF-8 without BOM. Running nodes of release 1.1 would "
                                                 "then get another secret, so follow the first step of the changelog");
  std::vector<std::string> secrets;
  std::istringstream lines{*text};
  std::string line;
  for (size_t number = 1; std::getline(lines, line); ++number) {
    line.erase(0, line.find_first_not_of(" \t\r\v\f"));
    line.erase(line.find_last_not_of(" \t\r") + 1);
    if (line.empty() || (line.starts_with('#') && !line.contains('\r')))
      continue;
    auto where = fmt::format("{}:{}", file.string(), number);
    if (line.contains('\r'))
      return bad_config_file(where, "has a carriage return within the line: expected lines that end with LF or CR LF");
    if (auto why = find_ambiguity(line))
      return bad_config_file(where, *why
                                      + ": expected only a random secret, as synod-ctl make-secret prints it; a comment "
                                        "needs its own line, which starts with #");
    if (line.size() < min_secret_bytes || line.size() > max_secret_bytes)
      return bad_config_file(where,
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
      return bad_config_file(field, "expected a text of one line, without white space at its ends, and without '#' at its start");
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
