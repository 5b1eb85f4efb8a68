#include "synod/actors/role/state_machine.hpp"

#include <xxhash.h>

#include <deque>
#include <utility>

namespace synod {

namespace {

/// The default `snapshot_source`: holds a complete snapshot in memory.
class buffered_snapshot : public snapshot_source {
public:
  explicit buffered_snapshot(const state_machine& machine) {
    XXH3_64bits_reset(hash_.get());
    machine.snapshot([this](std::string_view chunk) {
      if (!chunk.empty()) // An empty chunk would signal the end.
        chunks_.emplace_back(chunk);
    });
  }

  std::string_view next() override {
    if (chunks_.empty())
      return {};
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

version_range state_machine::supported_versions() const {
  version_range versions{1, 1};
  for (auto& command : commands())
    versions.newest = std::max(versions.newest, command.since);
  return versions;
}

std::unique_ptr<snapshot_source> state_machine::begin_snapshot() {
  return std::make_unique<buffered_snapshot>(*this);
}

void reply::copy(schema::Reply::Reader other) {
  if (!fits(other.totalSize().wordCount * sizeof(capnp::word)))
    return;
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
