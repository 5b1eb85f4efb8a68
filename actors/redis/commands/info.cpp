// The state machine's sections of INFO.
#include "synod/actors/redis/commands/table.hpp"
#include "synod/actors/redis/protocol/redis_text.hpp"
#include "synod/actors/redis/store/machine.hpp"

namespace synod::key_value {

namespace {

void append_memory(const machine& m, std::string& text) {
  auto used = m.bytes(), limit = m.bounds().store_bytes;
  text += "# Memory\r\nused_memory:" + std::to_string(used) + "\r\nused_memory_human:" + redis::format_size(used)
          + "\r\nmaxmemory:" + std::to_string(limit) + "\r\nmaxmemory_human:" + redis::format_size(limit)
          + "\r\nmaxmemory_policy:noeviction\r\n";
  if (m.has_scripts())
    text += "number_of_cached_scripts:" + std::to_string(m.known_scripts().size()) + "\r\n";
}

/// The sample before `version_with_collections`. Sessions keep replies, so a replay of older batches needs the same one.
int64_t mean_of_first_shards(const store& data) {
  constexpr size_t max_visited = 1000;
  size_t visited = 0, count = 0;
  double sum = 0;
  for (size_t i = 0; i < shard_count && visited < max_visited; visited += data.at(i++).size())
    for (auto* stored : store::sorted(data.at(i)))
      if (stored->expires() != 0 && !data.expired(*stored)) {
        ++count;
        sum += static_cast<double>(stored->expires() - data.now());
      }
  return count == 0 ? 0 : static_cast<int64_t>(std::min(sum / static_cast<double>(count), 9e18));
}

void append_keyspace(const machine& m, std::string& text) {
  text += "# Keyspace\r\n";
  for (auto index : m.used_databases())
    if (auto& data = m.database(index); data.size() > 0)
      text += "db" + std::to_string(index) + ":keys=" + std::to_string(data.size())
              + ",expires=" + std::to_string(data.expiring())
              + ",avg_ttl=" + std::to_string(m.has_collections() ? data.mean_time_left() : mean_of_first_shards(data)) + "\r\n";
}

/// Replies with the sections `memory` and `keyspace`. The gateway adds the others.
void info(const machine& m, arguments args, reply result) {
  m.budget().spend(m.used_databases().size() + 1, 64 * cost::search);
  std::string text;
  if (redis::wants_section(args.subspan(1), "memory"))
    append_memory(m, text);
  if (redis::wants_section(args.subspan(1), "keyspace")) {
    if (!text.empty())
      text += "\r\n";
    append_keyspace(m, text);
  }
  result.bulk(text);
}

constexpr command info_table[] = {
  {{"info", -1, command_spec::read}, nullptr, info},
};

} // namespace

std::span<const command> info_commands() {
  return info_table;
}

} // namespace synod::key_value
