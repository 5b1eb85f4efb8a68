// Reads snapshots of the key-value state machine, as snapshot_format.hpp describes.
#include "synod/apps/library/trees/tree_builder.hpp"
#include "synod/apps/store/state/machine.hpp"
#include "synod/apps/store/state/snapshot_format.hpp"
#include "synod/apps/store/state/store_loader.hpp"

namespace synod::redis {

namespace {

/// Reads chunks into an empty state machine. Throws `refusal` for wrong content, and `std::out_of_range` if bytes are missing.
class snapshot_reader {
public:
  snapshot_reader(machine& into, const std::function<std::string()>& read) : into_{into}, read_{read} {}

  /// Returns the log time.
  int64_t read_head() {
    if (!has_more())
      refuse("the snapshot is empty");
    if (from_.raw(snapshot_format::magic.size()) != snapshot_format::magic)
      refuse(bad_head_error);
    into_.bounds().store_bytes = number();
    into_.bounds().script_work = number();
    into_.bounds().script_bytes = number_below(store_limits::max_script_bytes + 1, bad_head_error);
    auto now = static_cast<int64_t>(number());
    into_.changes().filter.bits = static_cast<uint16_t>(number());
    feed_limit_bytes_ = number();
    for (auto left = number(); left > 0; --left) {
      auto& gateway = gateways_[number()];
      gateway = {number(), number(), static_cast<int64_t>(number())};
    }
    for (auto left = number(); left > 0; --left)
      read_removals(into_.database(number_below(database_count, bad_head_error)));
    return now;
  }

  void read_entries() {
    while (has_more())
      read_entry();
    for (auto& loader : loaders_)
      if (loader)
        loader->finish();
    if (feed_.empty() != (feed_limit_bytes_ == 0))
      refuse("the snapshot's change feed does not match its limit");
    into_.changes().feed.restore(feed_limit_bytes_, std::move(feed_));
    into_.subscribers().restore(std::move(gateways_));
  }

  static constexpr const char* bad_head_error =
    "the snapshot's header is damaged or is not format 1 of the key-value state machine";

private:
  uint64_t number() { return from_.varint(); }
  std::string_view text() { return from_.text(); }
  uint64_t number_below(uint64_t limit, const char* error) {
    auto value = number();
    if (value >= limit)
      refuse(error);
    return value;
  }

  /// Reads the next chunk if the current one is used up.
  void refill() {
    if (from_.rest.empty())
      from_.rest = chunk_ = read_();
  }

  bool has_more() {
    refill();
    return !from_.rest.empty();
  }

  void read_removals(store& data) {
    data.restore_last_version(number());
    for (auto left = number(); left > 0; --left) {
      auto index = number_below(shard_count, bad_head_error);
      data.restore_removal(index, number());
    }
  }

  [[gnu::flatten]] void read_entry() {
    constexpr const char* unknown = "an entry of the snapshot has an unknown space or type";
    auto space = number_below(snapshot_format::memory_space + 1, unknown);
    auto type = static_cast<value_type>(number_below(static_cast<uint64_t>(value_type::stream) + 1, unknown));
    auto key = text();
    auto expires = static_cast<int64_t>(number());
    auto version = number_below(entry::max_version + 1, "an entry of the snapshot has a version above the maximum");
    auto size = number();
    // An entry outside the databases reuses `version` or `expires` for a number of its own.
    if (space == snapshot_format::change_feed_space)
      feed_ = read_tree(size);
    else if (space == snapshot_format::subscribers_space)
      gateways_.at(version).counts = read_tree(size);
    else if (space == snapshot_format::scripts_space)
      into_.known_scripts().restore(read_tree(size));
    else if (space == snapshot_format::receipts_space)
      into_.receipts().restore(read_tree(size));
    else if (space == snapshot_format::skipped_space)
      read_tree(size);
    else if (space == snapshot_format::busy_space)
      into_.restore_busy_until(expires);
    else if (space == snapshot_format::memory_space)
      into_.bounds().memory_bytes = version;
    else if (space == snapshot_format::bulk_limit_space)
      into_.bounds().bulk_bytes = std::min<size_t>(version, store_limits::max_bulk_bytes);
    else
      load(space, version,
           type == value_type::string ? read_string(key, expires, size) : read_collection(key, expires, type, size));
  }

  void load(size_t database, uint64_t version, entry_ptr loaded) {
    auto& loader = loaders_[database];
    loaded->version(version);
    (loader ? *loader : loader.emplace(into_.database(database))).add(std::move(loaded));
  }

  // The next two functions copy the key first, because it lies in the current chunk.

  entry_ptr read_string(std::string_view key, int64_t expires, uint64_t size) {
    constexpr const char* wrong_size = "a string of the snapshot has a wrong size";
    if (size > entry::max_value_bytes)
      refuse(wrong_size);
    auto made = entry::make(key, size, expires);
    for (auto* to = made->resize(size); size > 0;) {
      refill();
      auto part = text();
      if (part.size() > size)
        refuse(wrong_size);
      to = std::copy(part.begin(), part.end(), to);
      size -= part.size();
    }
    return made;
  }

  entry_ptr read_collection(std::string_view key, int64_t expires, value_type type, uint64_t size) {
    auto made = entry::make(key, type, expires);
    made->items() = read_tree(size);
    return made;
  }

  tree read_tree(uint64_t size) {
    if (size == 0)
      refuse("an entry of the snapshot is an empty collection");
    trees::tree_builder items;
    for (uint64_t count = 0; count < size;) {
      refill();
      for (auto left = number(); left > 0; --left, ++count)
        items.push_back({text(), text()});
    }
    return items.finish();
  }

  machine& into_;
  const std::function<std::string()>& read_;
  std::string chunk_;
  unpacker from_;
  std::array<std::optional<store_loader>, database_count> loaders_;
  size_t feed_limit_bytes_ = 0;
  tree feed_;
  subscriber_counts::by_gateway gateways_;
};

} // namespace

void machine::restore(const chunk_reader& read, uint16_t version) {
  version_in_use_ = version;
  auto clear = [this] {
    databases_ = {};
    changes_ = {};
    subscribers_ = {};
    receipts_ = {};
    known_scripts_ = {};
    busy_until_.reset();
    interpreter_.reset(); // The interpreter remembers which sources the cache has.
    limits_ = {limits_.value_bytes, limits_.store_bytes};
    limits_.memory_bytes = first_limits_.memory_bytes;
  };
  clear();
  std::string problem = snapshot_reader::bad_head_error;
  try {
    snapshot_reader reader{*this, read};
    now_ = reader.read_head();
    problem = "an entry of the snapshot is incomplete";
    reader.read_entries();
    for (auto& restored : databases_)
      if (restored)
        restored->set_time(now_);
    return;
  } catch (const refusal& error) {
    problem = error.text;
  } catch (const std::out_of_range&) { // `problem` names the part that was being read.
  }
  clear(); // Leave no partial state.
  throw std::runtime_error{problem};
}

} // namespace synod::redis
