#include "synod/apps/store/import/import_report.hpp"

#include "synod/actors/role/descriptions/message_description.hpp"
#include "synod/apps/library/command_line/command_line.hpp"

#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>
#include <unistd.h>

#include <iostream>

namespace synod::ctl {

namespace {

/// Returns the start of a key with the escapes that redis-cli reads between double quotes.
std::string escaped_key(std::string_view key) {
  constexpr size_t max_bytes = 256;
  std::string text;
  for (auto byte : key.substr(0, max_bytes))
    if (byte < ' ' || byte > '~' || byte == '"' || byte == '\\')
      text += fmt::format("\\x{:02x}", static_cast<unsigned>(static_cast<unsigned char>(byte)));
    else
      text += byte;
  return key.size() > max_bytes ? text + "..." : text;
}

std::string json_line(const nlohmann::json& value) {
  return value.dump(-1, ' ', true, nlohmann::json::error_handler_t::replace);
}

} // namespace

std::string without_controls(std::string_view text) {
  return printable(text, SIZE_MAX);
}

import_report::import_report(bool json, bool allows_unchecked) : json_{json}, allows_unchecked_{allows_unchecked} {
  if (json_)
    std::cout << R"({"skipped":[)";
}

void import_report::skip_key(uint32_t database, std::string_view key, const std::string& reason) {
  ++not_copied;
  print("not copied:", database, escaped_key(key), reason);
}

void import_report::skip(std::optional<uint32_t> database, const std::string& reason) {
  print("not copied:", database, std::nullopt, reason);
}

void import_report::skip_part(uint32_t database, std::string_view key, const std::string& reason) {
  print("not copied:", database, escaped_key(key), reason);
}

void import_report::unchecked(const std::string& question) {
  terminal_.clear();
  if (allows_unchecked_)
    print_warning("not checked: " + without_controls(question));
  else
    print("not checked:", std::nullopt, std::nullopt, question + "; --allow-unchecked accepts this");
}

void import_report::extra_key(uint32_t database, std::string_view key, const std::string& reason) {
  ++extra;
  print("extra:", database, escaped_key(key), reason);
}

void import_report::deleted_key(uint32_t database, std::string_view key) {
  ++deleted;
  terminal_.clear();
  std::cerr << fmt::format("deleted: database={} key=\"{}\"\n", database, escaped_key(key));
}

void import_report::print(const char* label, std::optional<uint32_t> database, std::optional<std::string> key,
                          const std::string& reason) {
  terminal_.clear();
  nlohmann::json entry{{"reason", reason}};
  std::string line = label;
  if (database) {
    entry["database"] = *database;
    line += fmt::format(" database={}", *database);
  }
  if (key) {
    entry["key"] = *key;
    line += fmt::format(" key=\"{}\"", *key);
  }
  std::cout << (json_ ? (has_skipped_ ? "," : "") + json_line(entry) : line + (database ? ": " : " ") + without_controls(reason))
            << std::endl;
  has_skipped_ = true;
}

void import_report::announce(const std::string& text) {
  terminal_.clear();
  std::cerr << "import: " + text + "\n";
}

void import_report::start_phase(std::string label) {
  phase_ = std::move(label);
  keys_before_phase_ = handled_keys();
  next_progress_ = clock::now();
}

void import_report::show_progress() {
  if (phase_.empty() || clock::now() < next_progress_)
    return;
  auto text = fmt::format("import: {} of about {} keys {}", handled_keys() - keys_before_phase_, expected, phase_);
  auto is_terminal = ::isatty(STDERR_FILENO) == 1;
  if (is_terminal)
    terminal_.show(text);
  else
    std::cerr << text << std::endl;
  next_progress_ = clock::now() + std::chrono::milliseconds{is_terminal ? 100 : 5000};
}

int import_report::finish(const std::string& failure) {
  terminal_.clear();
  auto seconds = std::chrono::duration<double>{clock::now() - start_}.count();
  if (json_)
    std::cout << fmt::format(
      R"(],"copied":{},"equal":{},"gone":{},"not_copied":{},"extra":{},"deleted":{},"seconds":{:.3f},"error":{}}})", copied,
      equal, gone, not_copied, extra, deleted, seconds, failure.empty() ? "null" : json_line(failure));
  else
    std::cout << fmt::format(
      "{} keys copied, {} already equal, {} expired or deleted meanwhile, {} not copied, {} extra{}, in {:.1f} s", copied, equal,
      gone, not_copied, extra + deleted, deleted > 0 ? " and deleted" : "", seconds);
  std::cout << std::endl;
  if (!failure.empty())
    return synod::failure(without_controls(failure)
                          + "\nThe import is incomplete. The keys that it has copied are whole, and you can repeat it.");
  return has_skipped_ ? exit_status::failed : exit_status::clean;
}

} // namespace synod::ctl
