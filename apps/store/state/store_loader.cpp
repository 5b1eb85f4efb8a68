#include "synod/apps/store/state/store_loader.hpp"

namespace synod::redis {

void store_loader::add(entry_ptr loaded) {
  auto hash = target_.hash_of(loaded->key());
  if (store::shard_of(hash) != shard_index_)
    insert_pending();
  shard_index_ = store::shard_of(hash);
  if (loaded->may_expire())
    deadlines_.push_back({loaded->expires(), hash});
  ++target_.size_;
  target_.bytes_ += store::footprint(*loaded);
  pending_.emplace_back(hash, std::move(loaded));
}

void store_loader::finish() {
  insert_pending();
  target_.deadlines_ = deadline_index{std::move(deadlines_)};
}

void store_loader::insert_pending() {
  auto& table = target_.shards_->tables[shard_index_];
  auto size = table.size() + pending_.size();
  table.reserve(size);
  for (auto& next : pending_)
    table.lazy_emplace(hashed_key{next.first, next.second->key()},
                       [&](const auto& construct) { construct(std::move(next.second)); });
  pending_.clear();
  target_.shards_->update(shard_index_);
  if (table.size() != size)
    refuse("the snapshot has a key twice");
}

} // namespace synod::redis
