// Writes snapshots of the key-value state machine, as snapshot_format.hpp describes.
#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/apps/store/state/machine.hpp"
#include "synod/apps/store/state/snapshot_format.hpp"

#include <algorithm>
#include <deque>
#include <list>

namespace synod::redis {

namespace {

constexpr auto& full_chunk_bytes = shrinkable<"store: bytes of a snapshot's chunk", snapshot_chunk_bytes, 256>();

void write_numbers(packer& to, auto... numbers) {
  (to.varint(static_cast<uint64_t>(numbers)), ...);
}

void write_removals(packer& to, const store& data) {
  auto& removals = data.removals();
  write_numbers(to, data.last_version(),
                std::count_if(removals.begin(), removals.end(), [](auto removal) { return removal != 0; }));
  for (size_t i = 0; i < removals.size(); ++i)
    if (removals[i] != 0)
      write_numbers(to, i, removals[i]);
}

packer head_of(const machine& source) {
  packer head;
  head.raw(snapshot_format::magic);
  write_numbers(head, source.bounds().store_bytes, source.bounds().script_work, source.bounds().script_bytes, source.now());
  write_numbers(head, source.changes().filter.bits, source.changes().feed.limit_bytes(), source.subscribers().all().size());
  for (auto& [node, gateway] : source.subscribers().all())
    write_numbers(head, node, gateway.start, gateway.created, gateway.deadline);
  write_numbers(head, source.used_databases().size());
  for (auto index : source.used_databases())
    write_removals(head.varint(index), source.database(index));
  return head;
}

size_t value_bytes_of(const entry& stored) {
  return stored.is_string() ? stored.value().size() : stored.items().bytes();
}

/// Writes one entry in parts, and computes its hash.
class entry_writer {
public:
  /// Writes all that precedes the parts.
  entry_writer(const entry& stored, uint64_t space, packer& to)
    : stored_{stored}, size_{stored.is_string() ? stored.value().size() : stored.items().size()} {
    auto start = to.bytes.size();
    write_numbers(to, space, stored.type());
    to.text(stored.key());
    write_numbers(to, stored.expires(), stored.version(), size_);
    hash_ = hash_for_digest(std::string_view{to.bytes}.substr(start));
  }

  bool is_complete() const { return written_ == size_; }
  uint64_t hash() const { return hash_; }

  void write_part(packer& to) {
    auto start = to.bytes.size();
    if (stored_.is_string()) {
      auto part = stored_.value().substr(written_, snapshot_format::part_bytes);
      to.text(part);
      written_ += part.size();
    } else {
      auto& items = stored_.items();
      auto end = items.rank_after(items.bytes(0, written_) + snapshot_format::part_bytes);
      to.varint(end - written_);
      for (auto visited : items.range(std::exchange(written_, end), end))
        to.text(visited.key).text(visited.value);
    }
    hash_ = hash_for_digest(std::string_view{to.bytes}.substr(start), hash_);
  }

private:
  const entry& stored_;
  size_t size_;
  size_t written_ = 0;
  uint64_t hash_;
};

/// The entries that a snapshot still has to write from one database.
///
/// Every change gives an entry a higher version, so entries with a version up to `last_version_` are unchanged. Before such an
/// entry changes in a shard that is still unwritten, this class saves a copy. The copy of a collection shares its tree.
class unwritten_entries final : private store::watcher {
public:
  /// Without `budget`, the database must not change.
  unwritten_entries(size_t index, store& of, work_budget* budget)
    : space{index}, store_{of}, budget_{budget}, shards_{of.size() > 0 ? of.share() : nullptr} {
    if (budget_ && checks_costly_invariants)
      store_.check_invariants();
    if (budget_)
      store_.watch(this);
  }
  unwritten_entries(const unwritten_entries&) = delete;
  ~unwritten_entries() {
    if (budget_)
      store_.watch(nullptr);
    store_.removed().add(std::move(saved_));
  }

  const size_t space;

  bool has_shards() const { return shards_ != nullptr; }
  /// Calls `use` with the unchanged entries of the next shard, in the order of their keys.
  void take_shard(auto use) {
    if (auto& next = shards_->tables[next_shard_]; !next.empty())
      for (auto* stored : store::sorted(next))
        if (stored->version() <= last_version_)
          use(*stored);
    if (++next_shard_ == shard_count)
      shards_.reset();
  }

  void save(const entry& stored) {
    auto copy = stored.copy();
    entry_bytes_ += copy->held_bytes();
    tree_bytes_ += tree_bytes_of(*copy);
    saved_.push_back(std::move(copy));
  }
  bool has_saved() const { return !saved_.empty(); }
  const entry& first_saved() const { return *saved_.front(); }
  void drop_first_saved() {
    entry_bytes_ -= first_saved().held_bytes();
    tree_bytes_ -= tree_bytes_of(first_saved());
    if (!first_saved().is_string()) // Its shared nodes belong to the store, and must not count as held by this snapshot.
      store_.removed().copies.add(std::move(saved_.front()->items()));
    saved_.pop_front();
  }

  size_t held_bytes() const {
    auto unshared = std::min<size_t>(tree_bytes_, std::max<int64_t>(0, store_.removed().shared_bytes() - shared_bytes_before_));
    auto is_cleared = shards_ && shards_ != store_.share();
    return entry_bytes_ + unshared + (is_cleared ? bytes_before_ / shard_count * (shard_count - next_shard_) : 0);
  }

private:
  void before_change(size_t shard_index, const entry& stored) override {
    if (!shards_ || shard_index < next_shard_ || stored.version() > last_version_)
      return;
    mark_rare<"store: a collection changes before a snapshot has written it">(!stored.is_string());
    budget_->count(stored.value().size() * cost::byte); // The change or the copy takes that long.
    save(stored);
  }

  static size_t tree_bytes_of(const entry& copy) { return copy.is_string() ? 0 : copy.items().bytes(); }

  store& store_;
  work_budget* budget_;
  std::shared_ptr<const shards> shards_; // null after the last shard
  size_t next_shard_ = 0;
  const uint64_t last_version_ = store_.last_version();
  const size_t bytes_before_ = store_.bytes();
  const int64_t shared_bytes_before_ = store_.removed().shared_bytes();
  std::deque<entry_ptr> saved_;
  size_t entry_bytes_ = 0; // of `saved_`
  size_t tree_bytes_ = 0;  // likewise
};

/// A copy-on-write snapshot: writes the state as it was at construction, while commands continue. The digest is a sum, because
/// the order of entries depends on those commands.
///
/// Bound: one copy of each string that changes during the snapshot, and of each changed node of a tree. After FLUSHALL, the
/// snapshot owns all unwritten shards.
class copy_on_write_snapshot final : public snapshot_source {
public:
  copy_on_write_snapshot(const machine& of, bool may_change)
    : budget_{of.budget()}, chunk_{head_of(of)}, digest_{hash_for_digest(chunk_.bytes)} {
    for (auto index : of.used_databases())
      databases_.emplace_back(index, of.database(index), may_change ? &of.budget() : nullptr);
    add_tree(snapshot_format::change_feed_space, 0, of.changes().feed.items());
    add_tree(snapshot_format::scripts_space, 0, of.known_scripts().items());
    add_tree(snapshot_format::receipts_space, 0, of.receipts().items());
    for (auto& [node, gateway] : of.subscribers().all())
      add_tree(snapshot_format::subscribers_space, node, gateway.counts);
    if (auto bytes = of.bounds().bulk_bytes)
      add_entry(snapshot_format::bulk_limit_space, *bytes, entry::make("", size_t{0}, 0));
    if (auto time = of.busy_until())
      add_entry(snapshot_format::busy_space, 0, entry::make("", size_t{0}, *time));
    if (auto bytes = of.bounds().memory_bytes; bytes > 0 && of.version_in_use() >= machine::safe_defaults_version)
      add_entry(snapshot_format::memory_space, bytes, entry::make("", size_t{0}, 0));
  }

  output next() override {
    mark_rare<"store: a snapshot continues within a long command">(budget_.is_long_command());
    if (std::exchange(has_started_, true))
      chunk_.bytes.clear();
    while (chunk_.bytes.size() < full_chunk_bytes && write_more()) {
    }
    return chunk_.bytes.empty() ? output{end{}} : output{chunk_.bytes};
  }

  size_t held_bytes() const override {
    size_t sum = 0;
    for (auto& database : databases_)
      sum += database.held_bytes();
    return sum;
  }
  uint64_t digest() const override { return digest_; }

private:
  entry& add_entry(uint64_t space, uint64_t version, entry_ptr added) {
    added->version(version);
    return *others_.emplace_back(space, std::move(added)).second;
  }
  void add_tree(uint64_t space, uint64_t version, const tree& items) {
    if (!items.empty())
      add_entry(space, version, entry::make("", value_type::hash, 0)).items() = items;
  }

  /// Returns false at the end. Saved entries come first, because they hold memory.
  bool write_more() {
    if (!others_.empty()) {
      if (write_part(*others_.back().second, others_.back().first))
        others_.pop_back();
      return true;
    }
    if (!writer_)
      current_ = std::find_if(databases_.begin(), databases_.end(), [](auto& database) { return database.has_saved(); });
    if (current_ != databases_.end()) {
      if (write_part(current_->first_saved(), current_->space))
        current_->drop_first_saved();
      return true;
    }
    auto next = std::find_if(databases_.begin(), databases_.end(), [](auto& database) { return database.has_shards(); });
    while (next != databases_.end() && next->has_shards() && !next->has_saved() && chunk_.bytes.size() < full_chunk_bytes)
      next->take_shard([&](const entry& stored) { write_or_save(stored, *next); });
    return next != databases_.end();
  }

  /// A large entry may change between its parts, so it is written from a copy.
  void write_or_save(const entry& stored, unwritten_entries& database) {
    if (value_bytes_of(stored) > snapshot_format::part_bytes) {
      mark_rare<"store: writes an entry in parts">();
      return database.save(stored);
    }
    while (!write_part(stored, database.space)) {
    }
  }

  /// Returns whether the entry is complete. Otherwise the next call must have the same entry.
  bool write_part(const entry& stored, uint64_t space) {
    if (!writer_)
      writer_.emplace(stored, space, chunk_);
    if (!writer_->is_complete())
      writer_->write_part(chunk_);
    if (!writer_->is_complete())
      return false;
    digest_ += writer_->hash();
    writer_.reset();
    return true;
  }

  const work_budget& budget_;
  bool has_started_ = false;
  packer chunk_;
  uint64_t digest_;
  std::list<unwritten_entries> databases_;
  std::list<unwritten_entries>::iterator current_;     // has the saved entry that `writer_` writes
  std::vector<std::pair<uint64_t, entry_ptr>> others_; // what belongs to no database, with its space
  std::optional<entry_writer> writer_;
};

} // namespace

/// Without changes in between, the order of the entries depends only on their keys.
void machine::snapshot(const chunk_writer& write) const {
  copy_on_write_snapshot source{*this, false};
  for (auto output = source.next(); auto* chunk = std::get_if<snapshot_source::chunk>(&output); output = source.next())
    write(*chunk);
}

std::unique_ptr<snapshot_source> machine::begin_snapshot() {
  return std::make_unique<copy_on_write_snapshot>(*this, true);
}

} // namespace synod::redis
