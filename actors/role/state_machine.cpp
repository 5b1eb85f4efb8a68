#include "synod/actors/role/state_machine.hpp"

#include "synod/actors/role/second_stack.hpp"

#include <xxhash.h>

#include <algorithm>
#include <deque>
#include <stdexcept>
#include <utility>

namespace synod {

namespace {

/// The default `snapshot_source`: holds a complete snapshot in memory.
class buffered_snapshot : public snapshot_source {
public:
  explicit buffered_snapshot(const state_machine& machine) {
    XXH3_64bits_reset(hash_.get());
    machine.snapshot([this](chunk bytes) { chunks_.emplace_back(bytes); });
  }

  output next() override {
    if (chunks_.empty())
      return end{};
    current_ = std::move(chunks_.front());
    chunks_.pop_front();
    XXH3_64bits_update(hash_.get(), current_.data(), current_.size());
    return current_;
  }

  uint64_t digest() const override { return XXH3_64bits_digest(hash_.get()); }

private:
  std::deque<std::string> chunks_;
  std::string current_;
  std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)> hash_{XXH3_createState(), XXH3_freeState}; // ignores chunk boundaries
};

} // namespace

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
  return std::make_unique<buffered_snapshot>(*this);
}

void machine_context::warn(std::string_view text) const {
  if (on_warning)
    (*on_warning)(text);
}

void machine_context::pause(std::string_view activity) {
  second_stack::pause(activity);
}

position machine_context::emit(std::string_view content) {
  if (content.size() > max_notification_bytes)
    throw std::length_error{"a notification has " + std::to_string(content.size()) + " bytes; the limit is 1 MiB"};
  return sink ? sink->emit(content) : position{};
}

} // namespace synod
