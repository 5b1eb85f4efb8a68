// Keys and values in a replicated RocksDB. Shows what any database needs to become a state machine.
#pragma once

#include <synod/synod.hpp>

#include <rocksdb/db.h>
#include <rocksdb/utilities/write_batch_with_index.h>

namespace shelf {

struct append {
  std::string key, suffix;
};
struct erase {
  std::string key;
};
struct get {
  std::string key;
};

/// Commands change only a batch in memory, which reads see too. `commit` writes that batch together with the mark.
class store {
public:
  /// Returns the new length.
  uint64_t apply(const append& x);
  void apply(const erase& x);
  std::optional<std::string> query(const get& x) const;

  std::string open(const std::filesystem::path& directory);
  void commit(std::string_view mark);
  std::optional<synod::storage_failure> failure() const { return failure_; }

  std::unique_ptr<synod::snapshot_source> begin_snapshot();
  void snapshot(const std::function<void(std::string_view)>& write) const;
  void restore(const std::function<std::string()>& read);

private:
  class scan;

  /// Records any error as a failure, and throws.
  void check(const rocksdb::Status& status) const;
  std::optional<std::string> read(const std::string& stored_key) const;

  std::unique_ptr<rocksdb::DB> database_;
  mutable rocksdb::WriteBatchWithIndex changes_{rocksdb::BytewiseComparator(), 0, true};
  mutable std::optional<synod::storage_failure> failure_;
};

synod::machine<store> machine();

} // namespace shelf
