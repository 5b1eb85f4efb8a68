#include "synod/actors/role/machine/machine_wrapper.hpp"

#include <utility>

namespace synod {

namespace {

/// Puts one chunk before those of another snapshot.
class prefixed_snapshot : public snapshot_source {
public:
  prefixed_snapshot(std::string first, std::unique_ptr<snapshot_source> rest, uint32_t format)
    : first_{std::move(first)}, rest_{std::move(rest)}, format_{format} {}

  output next() override { return std::exchange(has_started_, true) ? rest_->next() : output{first_}; }
  bool delays_writes() const override { return rest_->delays_writes(); }
  size_t held_bytes() const override { return rest_->held_bytes(); }
  uint64_t digest() const override { return hash_for_digest(first_, rest_->digest() + format_); }

private:
  std::string first_;
  std::unique_ptr<snapshot_source> rest_;
  uint32_t format_;
  bool has_started_ = false;
};

} // namespace

void machine_wrapper::snapshot(const chunk_writer& write) const {
  if (auto first = own_state())
    write(*first);
  inner_->snapshot(write);
}

std::unique_ptr<snapshot_source> machine_wrapper::begin_snapshot() {
  if (auto first = own_state())
    return std::make_unique<prefixed_snapshot>(std::move(*first), inner_->begin_snapshot(), traits().snapshot_format);
  return inner_->begin_snapshot();
}

} // namespace synod
