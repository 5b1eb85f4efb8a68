#include "synod/apps/store/state/deadline_index.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/apps/library/trees/tree_builder.hpp"
#include "synod/apps/store/protocol/packing.hpp"
#include "synod/apps/store/state/shards.hpp"

#include <algorithm>

namespace synod::redis {

namespace {

std::string packed_record(deadline_index::record of) {
  static_assert(key_hash::bytes == sizeof(uint32_t) + sizeof(uint8_t));
  packer key;
  key.ordered(static_cast<uint64_t>(of.deadline_ms));
  return std::move(key.number(static_cast<uint32_t>(of.hash >> 8)).number(static_cast<uint8_t>(of.hash)).bytes);
}

} // namespace

deadline_index::deadline_index(std::vector<record> unsorted) {
  std::sort(unsorted.begin(), unsorted.end());
  trees::tree_builder sorted;
  for (auto next : unsorted)
    sorted.push_back({packed_record(next), {}});
  records_ = sorted.finish();
}

deadline_index::record deadline_index::operator[](size_t rank) const {
  unpacker key{records_[rank].key};
  record found{static_cast<int64_t>(key.ordered()), key.number<uint32_t>()};
  found.hash = found.hash << 8 | key.number<uint8_t>();
  return found;
}

bool deadline_index::contains(record wanted) const {
  return records_.find(packed_record(wanted)).value.has_value();
}

size_t deadline_index::count_until(int64_t time_ms) const {
  return records_.find(packer{}.ordered(static_cast<uint64_t>(time_ms) + 1).bytes).rank;
}

void deadline_index::add(record added, tree_garbage& garbage) {
  auto key = packed_record(added);
  records_.insert(records_.find(key).rank, {key, {}}, garbage);
}

void deadline_index::remove(record removed, tree_garbage& garbage) {
  auto [rank, found] = records_.find(packed_record(removed));
  check_invariant(found.has_value(), "deadlines", "the index lacks the deadline {}", removed.deadline_ms);
  records_.erase(rank, rank + 1, garbage);
}

} // namespace synod::redis
