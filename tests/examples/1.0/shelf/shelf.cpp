#include "shelf.hpp"

namespace shelf {

namespace {

// The keys of users get a prefix, so that the mark sorts before all of them.
const std::string mark_key = "mark", user_prefix = "user:";

} // namespace

/// Lists all keys of users in order. An iterator of RocksDB does not see later writes.
class store::scan final : public synod::snapshot_source {
public:
  scan(const store& owner, rocksdb::Iterator* entries) : owner_{owner}, entries_{entries} { entries_->Seek(user_prefix); }

  output next() override {
    chunk_.bytes.clear();
    for (; entries_->Valid() && chunk_.bytes.size() < synod::snapshot_chunk_bytes; entries_->Next())
      for (auto part : {entries_->key(), entries_->value()}) {
        chunk_.text(part.ToStringView());
        digest_ = synod::hash_for_digest(part.ToStringView(), digest_);
      }
    owner_.check(entries_->status());
    return chunk_.bytes.empty() ? output{end{}} : output{chunk_.bytes};
  }
  uint64_t digest() const override { return digest_; }

private:
  const store& owner_;
  std::unique_ptr<rocksdb::Iterator> entries_;
  synod::encoding::writer chunk_;
  uint64_t digest_ = 0;
};

uint64_t store::apply(const append& x) {
  auto value = read(user_prefix + x.key).value_or("") + x.suffix;
  check(changes_.Put(user_prefix + x.key, value));
  return value.size();
}

void store::apply(const erase& x) {
  check(changes_.Delete(user_prefix + x.key));
}

std::optional<std::string> store::query(const get& x) const {
  return read(user_prefix + x.key);
}

std::string store::open(const std::filesystem::path& directory) {
  rocksdb::Options options;
  options.create_if_missing = true;
  options.max_file_opening_threads = 1;
  rocksdb::DB* opened = nullptr;
  check(rocksdb::DB::Open(options, directory, &opened));
  database_.reset(opened);
  return read(mark_key).value_or("");
}

void store::commit(std::string_view mark) {
  rocksdb::WriteOptions options;
  options.sync = true;
  check(changes_.Put(mark_key, mark));
  check(database_->Write(options, changes_.GetWriteBatch()));
  changes_.Clear();
}

std::unique_ptr<synod::snapshot_source> store::begin_snapshot() {
  return std::make_unique<scan>(*this, database_->NewIterator({}));
}

// Only the simulator calls this, also between commits.
void store::snapshot(const std::function<void(std::string_view)>& write) const {
  scan all{*this, changes_.NewIteratorWithBase(database_->NewIterator({}))};
  for (auto next = all.next(); std::holds_alternative<scan::chunk>(next); next = all.next())
    write(std::get<scan::chunk>(next));
}

// Until the next commit, the database has no mark, so Synod would discard it.
void store::restore(const std::function<std::string()>& read) {
  for (std::string chunk; !(chunk = read()).empty();) {
    rocksdb::WriteBatch entries;
    for (synod::encoding::reader from{chunk}; !from.rest().empty();) {
      auto key = from.text();
      check(entries.Put(key, from.text()));
    }
    check(database_->Write({}, &entries));
  }
  check(database_->Flush({}));
}

void store::check(const rocksdb::Status& status) const {
  if (status.ok())
    return;
  if (!failure_)
    failure_ = {status.ToString(), status.IsCorruption()};
  throw std::runtime_error{status.ToString()};
}

std::optional<std::string> store::read(const std::string& stored_key) const {
  std::string value;
  auto status = changes_.GetFromBatchAndDB(database_.get(), {}, stored_key, &value);
  if (status.IsNotFound())
    return std::nullopt;
  check(status);
  return value;
}

synod::machine<store> machine() {
  return synod::machine<store>("shelf").command<append>("append").command<erase>("erase").command<get>("get");
}

} // namespace shelf
