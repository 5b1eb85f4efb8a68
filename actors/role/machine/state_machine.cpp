#include "synod/actors/role/machine/state_machine.hpp"

#include "synod/actors/role/machine/snapshot_stream.hpp"

#include <xxhash.h>

#include <algorithm>
#include <stdexcept>

namespace synod {

uint64_t hash_for_digest(std::string_view bytes, uint64_t seed) {
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

version_range machine_traits::supported_versions() const {
  version_range of_commands{1, 1};
  for (auto& command : commands)
    of_commands.newest = std::max(of_commands.newest, command.since);
  return versions.value_or(of_commands);
}

std::unique_ptr<snapshot_source> state_machine::begin_snapshot() {
  auto stream = std::make_unique<snapshot_stream>([this](snapshot_sink& to) { snapshot([&](auto chunk) { to.write(chunk); }); });
  while (stream->delays_writes() && stream->has_space()) // Commands for a small state then never wait for the disk.
    stream->advance();
  return stream;
}

void machine_context::warn(std::string_view text) const {
  if (on_warning)
    (*on_warning)(text);
}

void machine_context::pause(std::string_view activity) {
  fiber::pause_user_code(activity);
}

position machine_context::emit(std::string_view content) {
  if (content.size() > max_notification_bytes)
    throw std::length_error{"a notification has " + std::to_string(content.size()) + " bytes; the limit is 1 MiB"};
  return sink ? sink->emit(content) : position{};
}

std::unique_ptr<state_machine> machine_storage::open_reader(std::chrono::milliseconds) const {
  throw std::logic_error{"the state machine sets reader_threads, but has no open_reader"};
}

} // namespace synod
