// The state machine's sections of INFO, and MEMORY.
#include "synod/apps/store/commands/parsing.hpp"
#include "synod/apps/store/commands/replies.hpp"
#include "synod/apps/store/commands/table.hpp"
#include "synod/apps/store/protocol/redis_text.hpp"
#include "synod/apps/store/state/machine.hpp"

namespace synod::redis {

namespace {

void append_memory(const machine& m, std::string& text) {
  auto used = m.bytes(), limit = m.bounds().store_bytes;
  text += "# Memory\r\nused_memory:" + std::to_string(used) + "\r\nused_memory_human:" + format_size(used) + "\r\nmaxmemory:"
          + std::to_string(limit) + "\r\nmaxmemory_human:" + format_size(limit) + "\r\nmaxmemory_policy:noeviction\r\n";
  text += "number_of_cached_scripts:" + std::to_string(m.known_scripts().size()) + "\r\n";
  if (!m.has_safe_defaults())
    return;
  uint64_t changes = 0; // An import reads these two fields.
  for (auto index : m.used_databases())
    changes += m.database(index).last_version();
  text += "synod_changes:" + std::to_string(changes) + "\r\nsynod_receipts:" + std::to_string(m.receipts().size()) + "\r\n";
}

void append_keyspace(const machine& m, std::string& text) {
  text += "# Keyspace\r\n";
  for (auto index : m.used_databases())
    if (auto& data = m.database(index); data.size() > 0)
      text += "db" + std::to_string(index) + ":keys=" + std::to_string(data.size())
              + ",expires=" + std::to_string(data.expiring()) + ",avg_ttl=" + std::to_string(data.mean_time_left()) + "\r\n";
}

/// Replies with the sections `memory` and `keyspace`. The gateway adds the others.
void info(const machine& m, arguments args, reply result) {
  m.budget().spend(m.used_databases().size() + 1, 64 * cost::search);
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

/// The result is exact, so SAMPLES has no effect.
void memory_usage(const machine& m, arguments args, reply result) {
  for (size_t i = 3; i < args.size(); i += 2)
    if (!is(args[i], "samples") || i + 1 == args.size() || integer_in(args[i + 1]) < 0)
      refuse(errors::syntax);
  if (auto* stored = m.data().find(args[2]))
    write_count(store::bytes_of(*stored), result);
}

constexpr command info_table[] = {
  {{"info", -1, command_spec::read}, nullptr, info},
  row::parent("memory", command_spec::read),
  row::reads("memory|help", 2, write_help, row::no_keys),
  row::reads("memory|usage", -3, memory_usage, {2, 2}),
};

} // namespace

std::span<const command> info_commands() {
  return info_table;
}

} // namespace synod::redis
