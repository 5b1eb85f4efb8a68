#include "synod/apps/library/byte_map.hpp"

#include "synod/apps/library/trees/tree_builder.hpp"

#include <algorithm>

namespace synod::internal {

class byte_map::snapshot_part final : public snapshot_sink::part {
public:
  snapshot_part(byte_map copied, encoder encode) : rest_{std::move(copied)}, encode_{std::move(encode)} {}
  /// An abandoned snapshot may be the last user of many nodes.
  ~snapshot_part() override { rest_.garbage_->add(std::move(rest_.items_)); }

  std::string take(size_t bytes) override {
    auto count = rest_.items_.rank_after(bytes);
    auto encoded = encode_(rest_.items_.range(0, count));
    rest_.items_.erase(0, count, written_);
    written_.free_some(SIZE_MAX);
    return encoded;
  }
  bool empty() const override { return rest_.items_.empty(); }
  size_t held_bytes() const override {
    auto replaced = rest_.garbage_->shared_bytes() - shared_before_;
    return std::min<size_t>(replaced - std::min(replaced, written_.freed_bytes()), rest_.items_.bytes());
  }

private:
  byte_map rest_;
  encoder encode_;
  trees::tree_garbage written_;
  uint64_t shared_before_ = rest_.garbage_->shared_bytes();
};

trees::tree_garbage& byte_map::collect() {
  constexpr size_t nodes_per_change = 64;
  if (!garbage_)
    garbage_ = std::make_shared<trees::tree_garbage>();
  garbage_->free_some(nodes_per_change);
  return *garbage_;
}

void byte_map::fill(size_t count, const std::function<trees::item()>& next) {
  trees::tree_builder ascending;
  std::string last_key;
  for (size_t i = 0; i < count; ++i) {
    auto added = next();
    auto& garbage = collect();
    if (items_.empty() && (i == 0 || added.key > last_key)) {
      ascending.push_back(added);
      last_key = added.key;
      continue;
    }
    if (items_.empty())
      items_ = ascending.finish();
    items_.put(added, garbage);
  }
  if (items_.empty())
    items_ = ascending.finish();
}

void byte_map::erase(size_t first, size_t last) {
  if (last = std::min(last, items_.size()); first < last)
    items_.erase(first, last, collect());
}

std::unique_ptr<snapshot_sink::part> byte_map::copy_for_snapshot(encoder encode) const {
  return std::make_unique<snapshot_part>(*this, std::move(encode));
}

} // namespace synod::internal
