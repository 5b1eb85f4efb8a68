// The interface of a state machine that lives on disk.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace synod {

class state_machine;
class storage_format;

/// An error of one replica's storage, which the other replicas need not have.
struct storage_failure {
  std::string text;
  bool is_damage = false; ///< the stored data is unusable, so the replica must fetch the state of another one
  /// A read has failed, so the data may be intact. The replica fetches another state only while its files stay unreadable.
  bool is_unreadable = false;
};

/// A library whose versions may compute different results. The cluster lets only one version perform writes, and a replica with
/// another one stops. `synod-ctl release-engine` and `raise-version` change the version.
struct storage_engine {
  const char* name = "";
  uint32_t version = 0; ///< 3'040'001 means 3.40.1; 0 if all versions compute the same
};

/// For a state machine that keeps its state in a directory, as a database does. The replica then writes no routine snapshots, and
/// a start does not depend on the size of the state.
///
/// Commands change the state without making it durable. Between two batches, the replica calls `commit` with a *mark*: opaque
/// bytes with the slot and the sessions. After a crash, it replays the log from the mark that `open` returns. Data and mark must
/// therefore always belong together, or commands would be lost or performed twice.
///
/// Further rules:
/// - The constructor opens nothing, because nodes also create spare objects.
/// - `restore` fills a directory that was opened empty. It may store parts of the data before the next `commit`.
/// - `begin_snapshot` follows a `commit`. Its source must read that commit, while later commands and commits run.
/// - Each failed write or sync is a `failure`, also in the background. Linux then marks the pages clean, so a later sync
///   succeeds, and reads return what the disk lacks. `open` must drop such files from the page cache before it trusts them.
/// - If the state machine stops writes (`machine_attempt`), further commands may have run between these two calls.
class machine_storage {
public:
  /// Opens an existing directory, which may be empty. Returns the mark of the last commit, or an empty string if there is none.
  /// All changes after that commit must be gone. Reports errors through `failure`, or throws.
  virtual std::string open(const std::filesystem::path& directory) = 0;
  /// Stores all changes and the mark, atomically and durably. A mark usually has some kilobytes, and at most about 256 MiB.
  virtual void commit(std::string_view mark) = 0;
  /// Returns whether the last commit has left work for another one, such as returning free space. One then follows soon.
  virtual bool wants_commit() const { return false; }
  /// Returns a *reader*: a second object that sees only the last commit, and gets one `query` in another thread, while this
  /// object continues. That query has already waited for `waited`. An exception becomes its error. The replica destroys all
  /// readers before `close`, and lets them take turns while `wants_commit` is true. Needs `machine_traits::reader_threads`.
  virtual std::unique_ptr<state_machine> open_reader(std::chrono::milliseconds waited) const;
  /// Releases the directory without a commit, also after a failure. `open` may follow, with another directory.
  virtual void close() = 0;
  /// Returns the first failure since `open`, or `nullopt`. The replica asks after each call, before it uses the result, and stops
  /// its node after a failure. A query should report only faults of the stored data, because its client repeats it elsewhere.
  virtual std::optional<storage_failure> failure() const = 0;
  /// \cond
  /// Returns null unless the database is part of Synod. The result is valid until `close`.
  virtual storage_format* file_format() { return nullptr; }
  /// \endcond

protected:
  ~machine_storage() = default;
};

} // namespace synod
