#include "synod/apps/library/logging/log_format.hpp"

#include <spdlog/pattern_formatter.h>

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <string_view>

namespace synod {

namespace {

constexpr size_t max_log_text_bytes = 3000;  // after escaping; leaves space for the other parts of a line
constexpr size_t max_log_number_digits = 15; // JSON readers may round longer numbers

/// Returns the size of the UTF-8 character at the start of `text`, or 0 if it is malformed.
size_t character_bytes(std::string_view text) {
  auto byte = [&](size_t i) { return i < text.size() ? static_cast<unsigned char>(text[i]) : 0; };
  auto first = byte(0);
  size_t size = first < 0x80 ? 1 : first < 0xC2 ? 0 : first < 0xE0 ? 2 : first < 0xF0 ? 3 : first < 0xF5 ? 4 : 0;
  for (size_t i = 1; i < size; ++i) {
    auto low = i == 1 && first == 0xE0 ? 0xA0 : i == 1 && first == 0xF0 ? 0x90 : 0x80;
    auto high = i == 1 && first == 0xED ? 0x9F : i == 1 && first == 0xF4 ? 0x8F : 0xBF;
    if (byte(i) < low || byte(i) > high)
      return 0;
  }
  return size;
}

/// Returns valid UTF-8 without control characters, truncated to about `max_log_text_bytes`.
std::string printable(std::string_view text, bool json) {
  std::string out;
  while (!text.empty()) {
    if (out.size() >= max_log_text_bytes)
      return out + "...";
    auto size = character_bytes(text);
    if (size == 0)
      out += '?';
    else if (size == 1 && text[0] < ' ')
      out += json ? fmt::format("\\u{:04x}", static_cast<int>(text[0])) : " ";
    else
      out.append(json && (text[0] == '"' || text[0] == '\\') ? "\\" : "").append(text.substr(0, size));
    text.remove_prefix(std::max<size_t>(size, 1));
  }
  return out;
}

/// Returns the name if `text` starts with a blank and `name=`, or else an empty string.
std::string_view field_name_at(std::string_view text) {
  auto end = text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-", 1);
  auto is_field = end != text.npos && end > 2 && text[end] == '=' && (text[0] == ' ' || text[0] == '(') && text[1] >= 'a';
  return is_field ? text.substr(1, end - 1) : std::string_view{};
}

/// Removes a value from the start of `text`, and returns it as JSON.
std::string take_field_value(std::string_view& text) {
  auto is_quoted = text.starts_with('"');
  text.remove_prefix(is_quoted);
  size_t size = 0;
  while (size < text.size()
         && (is_quoted ? text[size] != '"' : text[size] != ';' && text[size] != ')' && field_name_at(text.substr(size)).empty()))
    ++size;
  auto value = text.substr(0, size);
  text.remove_prefix(size);
  auto is_number = !is_quoted && size > 0 && size <= max_log_number_digits && value.find_first_not_of("0123456789") == value.npos
                   && (size == 1 || value[0] != '0');
  return is_number ? std::string{value} : '"' + printable(value, true) + '"';
}

/// Appends the fields that fit into the line. The first field of each name counts.
void append_fields(std::string& line, std::string_view text, bool has_group) {
  std::set<std::string> names{"time", "level", "node", "message"};
  if (has_group)
    names.insert("group");
  for (text = text.substr(0, max_log_text_bytes); !text.empty();) {
    std::string name{field_name_at(text)};
    text.remove_prefix(name.empty() ? 1 : name.size() + 2);
    if (name.empty())
      continue;
    std::replace(name.begin(), name.end(), '-', '_');
    auto field = ",\"" + name + "\":" + take_field_value(text);
    if (names.insert(name).second && line.size() + field.size() + 2 <= max_log_line_bytes)
      line += field;
  }
}

class line_formatter : public spdlog::formatter {
public:
  line_formatter(bool json, bool journal) : json_{json}, journal_{journal} {}

  void format(const spdlog::details::log_msg& message, spdlog::memory_buf_t& out) override {
    constexpr std::array priorities{7, 7, 6, 4, 3, 2, 2}; // of syslog, by spdlog's level
    std::string_view text{message.payload.data(), message.payload.size()};
    std::string_view source{message.logger_name.data(), message.logger_name.size()}; // "a", or "a/2" for group 2
    auto slash = source.find_last_not_of("0123456789");
    auto group = slash != source.npos && source[slash] == '/' ? source.substr(slash + 1, 2) : "";
    auto node = printable(source.substr(0, std::min<size_t>(group.empty() ? source.size() : slash, 64)), json_);
    spdlog::memory_buf_t time;
    time_.format(message, time);
    auto line = journal_ ? fmt::format("<{}>", priorities.at(message.level)) : "";
    if (json_) {
      line += fmt::format(R"({{"time":"{}","level":"{}","node":"{}","message":"{}")", fmt::to_string(time),
                          spdlog::level::to_string_view(message.level), node, printable(text, true));
      if (!group.empty())
        line += fmt::format(R"(,"group":{})", group);
      append_fields(line, text, !group.empty());
      line += '}';
    } else {
      if (!journal_) {
        line += fmt::format("{} {} ", fmt::to_string(time), spdlog::level::to_short_c_str(message.level));
        message.color_range_start = time.size() + 1;
        message.color_range_end = time.size() + 2;
      }
      line += fmt::format("{}{}{}: {}", node, group.empty() ? "" : "/", group, printable(text, false));
    }
    out.append(line += '\n');
  }

  std::unique_ptr<formatter> clone() const override { return make_log_formatter(json_, journal_); }

private:
  bool json_;
  bool journal_;
  spdlog::pattern_formatter time_{"%Y-%m-%dT%H:%M:%S.%e%z", spdlog::pattern_time_type::local, ""};
};

} // namespace

std::unique_ptr<spdlog::formatter> make_log_formatter(bool json, bool journal) {
  return std::make_unique<line_formatter>(json, journal);
}

} // namespace synod
