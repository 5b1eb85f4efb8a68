// The state machine's sections of INFO.
#include "synod/actors/redis/protocol/redis_text.hpp"
#include "synod/actors/redis/store/machine.hpp"

#include <array>
#include <cstdio>

namespace synod::key_value {

using namespace redis;

namespace {

/// Formats a size as Redis does: 1536 becomes "1.50K".
std::string readable(size_t bytes) {
  constexpr std::string_view units = "BKMGTP";
  auto number = static_cast<double>(bytes);
  size_t unit = 0;
  for (; number >= 1024 && unit + 1 < units.size(); ++unit)
    number /= 1024;
  std::array<char, 32> text;
  std::snprintf(text.data(), text.size(), unit == 0 ? "%.0f%c" : "%.2f%c", number, units[unit]);
  return text.data();
}

void append_memory(const machine& m, std::string& text) {
  auto used = m.data().bytes(), limit = m.bounds().store_bytes;
  text += "# Memory\r\nused_memory:" + std::to_string(used) + "\r\nused_memory_human:" + readable(used) + "\r\nmaxmemory:"
          + std::to_string(limit) + "\r\nmaxmemory_human:" + readable(limit) + "\r\nmaxmemory_policy:noeviction\r\n";
}

void append_keyspace(const machine& m, std::string& text) {
  text += "# Keyspace\r\n";
  if (m.data().size() > 0)
    text += "db0:keys=" + std::to_string(m.data().size()) + ",expires=" + std::to_string(m.data().expiring())
            + ",avg_ttl=" + std::to_string(m.data().mean_time_left()) + "\r\n";
}

/// Replies with the sections `memory` and `keyspace`. The gateway adds the others.
void info(const machine& m, arguments args, reply result) {
  std::string text;
  if (wants_section(args.subspan(1), "memory"))
    append_memory(m, text);
  if (wants_section(args.subspan(1), "keyspace")) {
    if (!text.empty())
      text += "\r\n";
    append_keyspace(m, text);
  }
  result.bulk(text);
}

constexpr command table[] = {
  {{"info", -1, command_spec::read}, nullptr, info},
};

} // namespace

std::span<const command> info_commands() {
  return table;
}

} // namespace synod::key_value
