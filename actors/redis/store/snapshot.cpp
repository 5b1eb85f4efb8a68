// Snapshots of the key-value state machine.
#include "synod/actors/redis/store/machine.hpp"

#include <algorithm>
#include <deque>
#include <utility>
#include <vector>

namespace synod::key_value {

// Numbers have eight bytes, little-endian. The first chunk starts with
//   "synkv" 0 0 N            the format; N is 2 if the state machine's version has CONFIG SET, and 1 before that
//   store limit              only in format 2
//   log time, last version
//   number of shards that keys were removed from; of each: its index, and the version of the last removal.
// Whole entries follow in every chunk, in any order: key size, key, value size, value, deadline (log time, or 0), version.

namespace {

constexpr std::string_view plain_format{"synkv\0\0\1", 8}, format_with_limit{"synkv\0\0\2", 8};

template <class T>
void put_number(std::string& to, T number) {
  auto bits = static_cast<uint64_t>(number);
  char bytes[sizeof bits];
  for (size_t i = 0; i < sizeof bits; ++i)
    bytes[i] = static_cast<char>(bits >> (8 * i) & 0xff);
  to.append(bytes, sizeof bytes);
}

template <class T>
bool take_number(std::string_view& from, T& number) {
  if (from.size() < sizeof(uint64_t))
    return false;
  uint64_t bits = 0;
  for (size_t i = sizeof bits; i-- > 0;)
    bits = bits << 8 | static_cast<unsigned char>(from[i]);
  number = static_cast<T>(bits);
  from.remove_prefix(sizeof bits);
  return true;
}

bool take_bytes(std::string_view& from, std::string_view& bytes) {
  uint64_t size = 0;
  if (!take_number(from, size) || from.size() < size)
    return false;
  bytes = from.substr(0, size);
  from.remove_prefix(size);
  return true;
}

void put_entry(std::string& to, const entry& stored) {
  put_number(to, stored.key().size());
  to += stored.key();
  put_number(to, stored.value().size());
  to += stored.value();
  put_number(to, stored.expires());
  put_number(to, stored.version());
}

void put_clock_and_removals(std::string& head, const store& data) {
  put_number(head, data.now());
  put_number(head, data.last_version());
  auto& removals = data.removals();
  put_number(head, std::count_if(removals.begin(), removals.end(), [](auto removal) { return removal != 0; }));
  for (uint64_t i = 0; i < removals.size(); ++i)
    if (removals[i] != 0) {
      put_number(head, i);
      put_number(head, removals[i]);
    }
}

/// A copy-on-write snapshot: writes the store as it was at construction, shard by shard, while commands continue.
///
/// Every change gives an entry a higher version, so entries with a version up to `last_version_` are unchanged. Before such an
/// entry changes in a shard that is still unwritten, the snapshot saves a serialized copy.
///
/// Bound: one copy of each entry that changes during the snapshot. After FLUSHALL, the snapshot owns all unwritten shards.
class copy_on_write_snapshot final : public snapshot_source, private store::watcher {
public:
  copy_on_write_snapshot(store& of, std::string head)
    : store_{of}, last_version_{of.last_version()}, head_{std::move(head)}, digest_{hash_for_digest(head_)} {
    store_.watch(this);
  }
  ~copy_on_write_snapshot() override { store_.watch(nullptr); }

  std::string_view next() override {
    chunk_ = std::exchange(head_, {});
    for (; next_shard_ < store::shard_count && chunk_.size() < snapshot_chunk_bytes; ++next_shard_) {
      write_shard(cleared_.empty() ? store_.at(next_shard_) : cleared_[next_shard_]);
      if (!cleared_.empty())
        store::shard{}.swap(cleared_[next_shard_]);
    }
    for (; !saved_.empty() && chunk_.size() < snapshot_chunk_bytes; saved_.pop_front()) {
      chunk_ += saved_.front();
      saved_bytes_ -= saved_.front().size();
    }
    return chunk_;
  }

  size_t held_bytes() const override { return saved_bytes_ + cleared_shard_bytes_ * (store::shard_count - next_shard_); }
  uint64_t digest() const override { return digest_; }

private:
  /// The digest is a sum, because the order of entries depends on the commands that run during the snapshot.
  void write_entry(std::string& to, const entry& stored) {
    auto start = to.size();
    put_entry(to, stored);
    digest_ += hash_for_digest(std::string_view{to}.substr(start));
  }

  bool is_unchanged(const entry& stored) const { return stored.version() <= last_version_; }

  void write_shard(const store::shard& all) {
    for (auto* stored : store::sorted(all))
      if (is_unchanged(*stored))
        write_entry(chunk_, *stored);
  }

  void before_change(size_t shard_index, const entry& stored) override {
    if (shard_index < next_shard_ || !cleared_.empty() || !is_unchanged(stored))
      return;
    if (saved_.empty() || saved_.back().size() >= saved_block_bytes)
      saved_.emplace_back().reserve(saved_block_bytes);
    auto before = saved_.back().size();
    write_entry(saved_.back(), stored);
    saved_bytes_ += saved_.back().size() - before;
  }

  void before_clear(store::shards& all) override {
    if (!cleared_.empty())
      return;
    cleared_.resize(store::shard_count);
    cleared_shard_bytes_ = store_.bytes() / store::shard_count;
    for (auto i = next_shard_; i < store::shard_count; ++i)
      cleared_[i].swap(all[i]);
  }

  static constexpr size_t saved_block_bytes = 64u << 10;

  store& store_;
  uint64_t last_version_;
  std::string head_;
  uint64_t digest_;
  size_t next_shard_ = 0;         // the shards before it are written
  std::deque<std::string> saved_; // entries that were serialized before they changed
  size_t saved_bytes_ = 0;
  size_t cleared_shard_bytes_ = 0;    // average size of a shard in `cleared_`
  std::vector<store::shard> cleared_; // the unwritten shards, once the store was cleared; otherwise empty
  std::string chunk_;
};

} // namespace

std::string machine::snapshot_head() const {
  auto has_limit = version_in_use() >= version_with_config;
  std::string head{has_limit ? format_with_limit : plain_format};
  if (has_limit)
    put_number(head, limits_.store_bytes);
  put_clock_and_removals(head, data_);
  return head;
}

/// Writes entries ordered by shard and key, so that equal stores produce equal bytes on every host.
void machine::snapshot(const std::function<void(std::string_view)>& write) const {
  auto chunk = snapshot_head();
  for (size_t i = 0; i < store::shard_count; ++i) {
    for (auto* stored : store::sorted(data_.at(i))) {
      put_entry(chunk, *stored);
      if (chunk.size() >= snapshot_chunk_bytes) {
        write(chunk);
        chunk.clear();
      }
    }
  }
  write(chunk);
}

std::unique_ptr<snapshot_source> machine::begin_snapshot() {
  return std::make_unique<copy_on_write_snapshot>(data_, snapshot_head());
}

bool machine::restore_head(std::string_view& rest) {
  int64_t now = 0;
  uint64_t version = 0, removals = 0, index = 0, removal = 0;
  auto has_limit = rest.starts_with(format_with_limit);
  if (!has_limit && !rest.starts_with(plain_format))
    return false;
  rest.remove_prefix(plain_format.size());
  if (has_limit && !take_number(rest, limits_.store_bytes))
    return false;
  if (!take_number(rest, now) || !take_number(rest, version) || !take_number(rest, removals))
    return false;
  data_.restore_clock(now, version);
  for (size_t i = 0; i < store::shard_count; ++i)
    data_.restore_removal(i, 0);
  for (; removals > 0; --removals) {
    if (!take_number(rest, index) || !take_number(rest, removal) || index >= store::shard_count)
      return false;
    data_.restore_removal(index, removal);
  }
  return true;
}

std::optional<std::string> machine::restore(const std::function<std::string()>& read) {
  data_.clear();
  if (auto problem = restore_chunks(read)) {
    data_.clear(); // Leave no partial state.
    return problem;
  }
  return std::nullopt;
}

std::optional<std::string> machine::restore_chunks(const std::function<std::string()>& read) {
  bool first = true;
  for (auto chunk = read(); !chunk.empty(); chunk = read()) {
    std::string_view rest{chunk};
    if (std::exchange(first, false) && !restore_head(rest))
      return "the snapshot's header is damaged or is not format 1 or 2 of the key-value state machine";
    while (!rest.empty()) {
      std::string_view key, value;
      int64_t expires = 0;
      uint64_t entry_version = 0;
      if (!take_bytes(rest, key) || !take_bytes(rest, value) || !take_number(rest, expires) || !take_number(rest, entry_version))
        return "an entry of the snapshot is incomplete";
      if (entry_version > entry::max_version)
        return "an entry of the snapshot has a version above the maximum";
      data_.restore(key, value, expires, entry_version);
    }
  }
  return first ? std::optional<std::string>{"the snapshot is empty"} : std::nullopt;
}

} // namespace synod::key_value
