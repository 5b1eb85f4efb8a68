#include "synod/actors/role/state_machine.hpp"

#include "synod/actors/role/second_stack.hpp"

#include <xxhash.h>

#include <algorithm>
#include <cstring>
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
    machine.snapshot([this](std::string_view chunk) { chunks_.emplace_back(chunk); });
  }

  std::string_view next() override {
    has_ended_ = chunks_.empty();
    if (has_ended_)
      return {};
    current_ = std::move(chunks_.front());
    chunks_.pop_front();
    XXH3_64bits_update(hash_.get(), current_.data(), current_.size());
    return current_;
  }

  bool is_empty_chunk() const override { return !has_ended_; }
  uint64_t digest() const override { return XXH3_64bits_digest(hash_.get()); }

private:
  std::deque<std::string> chunks_;
  std::string current_;
  bool has_ended_ = false;
  std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)> hash_{XXH3_createState(), XXH3_freeState}; // ignores chunk boundaries
};

} // namespace

uint64_t hash_for_digest(std::string_view bytes, uint64_t seed) {
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

version_range state_machine::supported_versions() const {
  version_range versions{1, 1};
  for (auto& command : commands())
    versions.newest = std::max(versions.newest, command.since);
  return versions;
}

std::unique_ptr<snapshot_source> state_machine::begin_snapshot() {
  return std::make_unique<buffered_snapshot>(*this);
}

void state_machine::pause() {
  second_stack::pause();
}

position state_machine::emit(std::string_view content) {
  if (content.size() > max_notification_bytes)
    throw std::length_error{"a notification has " + std::to_string(content.size()) + " bytes; the limit is 1 MiB"};
  return sink_ ? sink_->emit(content) : position{};
}

void aligned_arguments::align() {
  constexpr auto word_bytes = sizeof(uint64_t);
  auto needs_copy = [](std::string_view argument) {
    return !argument.empty() && argument.size() % word_bytes == 0
           && reinterpret_cast<uintptr_t>(argument.data()) % word_bytes != 0;
  };
  size_t bytes = 0;
  for (auto argument : aligned_)
    bytes += needs_copy(argument) ? argument.size() : 0;
  if (bytes == 0)
    return;
  words_.resize(bytes / word_bytes);
  views_.assign(aligned_.begin(), aligned_.end());
  auto* free = reinterpret_cast<char*>(words_.data());
  for (auto& argument : views_)
    if (needs_copy(argument)) {
      std::memcpy(free, argument.data(), argument.size());
      argument = {free, argument.size()};
      free += argument.size();
    }
  aligned_ = views_;
}

void reply::copy(schema::Reply::Reader other) {
  if (!fits(other.totalSize().wordCount * sizeof(capnp::word)))
    return;
  target_->setShape(other.getShape());
  switch (other.which()) {
    case schema::Reply::NIL:
      return target_->setNil();
    case schema::Reply::STATUS:
      return target_->setStatus(other.getStatus());
    case schema::Reply::ERROR:
      return target_->setError(other.getError());
    case schema::Reply::INTEGER:
      return target_->setInteger(other.getInteger());
    case schema::Reply::BULK:
      return target_->setBulk(other.getBulk());
    case schema::Reply::ARRAY:
      return target_->setArray(other.getArray());
    case schema::Reply::NO_ARRAY:
      return target_->setNoArray();
  }
}

} // namespace synod
