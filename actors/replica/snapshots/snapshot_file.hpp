// The file format of snapshots: reading, checking, copying and serializing.
#pragma once

#include "synod/actors/replica/comparison/state_comparison.hpp"
#include "synod/actors/replica/snapshots/commit_schedule.hpp"
#include "synod/actors/replica/state/execution.hpp"
#include "synod/actors/role/progress.hpp"
#include "synod/actors/role/records/record.hpp"
#include "synod/messages/snapshot.capnp.h"

#include <filesystem>
#include <optional>
#include <string>

namespace synod {

/// The cluster and state machine that a snapshot belongs to. When reading, an empty name matches any name.
struct snapshot_origin {
  std::string cluster;
  std::string machine;
  uint64_t cluster_id = 0; ///< the reader of a backup passes 0, to accept any cluster

  bool has_other_id(uint64_t id) const { return cluster_id != 0 && cluster_id != id; }
};

/// Identifies a snapshot file.
struct snapshot_info {
  slot_number slot_out = 1; ///< the snapshot covers all lower slots
  log_token token = 0;      ///< random identifier of the snapshot
  uint64_t bytes = 0;       ///< of the file

  bool operator==(const snapshot_info&) const = default;
};

/// A snapshot is a file `SLOT.snapshot`, where SLOT is its zero-padded slot_out. Its records (role/records/record.hpp) are a
/// header, the sessions, the kept notifications, the chunks that the state machine wrote, and an end marker
/// (messages/snapshot.capnp).
constexpr uint32_t snapshot_format_version = 2;
std::filesystem::path snapshot_path(const std::filesystem::path& directory, slot_number slot_out);
/// Returns the slot in a snapshot's file name, or `nullopt` if `name` is not such a name.
std::optional<slot_number> snapshot_slot(const std::string& name);

/// Returns the error for a snapshot with another cluster id.
caf::error other_cluster_error(const std::filesystem::path& path);

/// The contents of a snapshot's header record.
struct snapshot_description {
  snapshot_info info;
  snapshot_origin origin;
  int64_t log_time = 0; ///< of the state
};

// The following functions block. Their errors name the file, and the offset where useful. `caf::sec::invalid_argument` means that
// the file is damaged, or has another format version, or `is_unreadable`. An unreadable file may be intact, and neither it nor a
// file of another origin must be deleted.

/// Reads the header of a snapshot of any origin.
caf::expected<snapshot_description> describe_snapshot(disk& files, const std::filesystem::path& path);
/// Reads only the header, and checks the origin.
caf::expected<snapshot_info> read_snapshot_header(disk& files, const std::filesystem::path& path, const snapshot_origin& origin);
/// Reads the whole file and validates every record.
caf::expected<snapshot_info> check_snapshot(disk& files, const std::filesystem::path& path, const snapshot_origin& origin,
                                            const progress& on_progress = {});
/// Reads only the header. Returns an error if the program of `state` does not support the file's version or engine.
caf::error check_version(disk& files, const std::filesystem::path& path, const replicated_state& state);
/// Validates the checksums of the records that start in [offset, end). Returns the offset of the next record.
caf::expected<uint64_t> check_snapshot_part(const disk::file& file, const std::filesystem::path& path, log_token token,
                                            uint64_t offset, uint64_t end);
/// Validates the file and loads it into the fresh state `into`. After an error that state is unusable. A
/// version in use that this release does not support is an error, but does not count as damage. Nor does an exception of the
/// state machine.
caf::expected<snapshot_info> restore_snapshot(disk& files, const std::filesystem::path& path, const snapshot_origin& origin,
                                              replicated_state& into, const progress& on_progress = {});

/// Copies a snapshot into `directory` as the initial state of another cluster, with new members, slot and token. Call
/// `check_snapshot` on `from` first, because this function validates only individual records. Returns the new file's description.
/// Any engine can load the copy, and it gets a `hash_key` if it lacks one and its rules allow one. Neither applies with
/// `has_log`, because the writes of the following log must have their earlier results. Its version rises to `min_version` first.
caf::expected<snapshot_info> copy_snapshot(disk& files, const std::filesystem::path& from, const std::filesystem::path& directory,
                                           const snapshot_origin& origin, const configurations& members, slot_number slot_out,
                                           const std::function<uint64_t()>& random, const progress& on_progress, bool has_log,
                                           cluster_version min_version = {});

/// Writes a snapshot file of a state that no other code uses. `expected` has its token, and an estimated size for the progress.
caf::error write_snapshot(disk& files, const std::filesystem::path& path, replicated_state& state, const snapshot_origin& origin,
                          const snapshot_info& expected, const progress& on_progress);

/// The contents of a mark, apart from the replicated state. A *mark* is a snapshot without the chunks of the state machine, which
/// a database stores with each commit (`machine_storage`).
struct mark_description {
  snapshot_origin origin;
  slot_number slot_out = 1;
  retention_points points{};
};

/// Returns the mark for `state`. `of.slot_out` is ignored. Only reads the state, and never calls its state machine.
std::string make_mark(const replicated_state& state, const mark_description& of);
/// Validates a mark, and loads it into the fresh state `into` unless that is null. The errors are those of `restore_snapshot`,
/// and name `directory`.
caf::expected<mark_description> read_mark(std::string_view mark, const std::filesystem::path& directory, replicated_state* into);

class state_snapshot;
/// Returns a snapshot of the commit that has stored `mark`, although `present` has changed since. `chunks` must read that commit.
std::unique_ptr<state_snapshot> snapshot_of_mark(std::string_view mark, const replicated_state& present, log_token token,
                                                 std::unique_ptr<snapshot_source> chunks);

/// A record to be written.
struct snapshot_record {
  record_header header;
  block_ptr content;

  std::array<std::span<const std::byte>, 2> parts() const {
    return {std::as_bytes(std::span{&header, 1}), std::as_bytes(content->words())};
  }
};

/// Serializes the replicated state as it was at construction, step by step, while commands continue to change it. Use it only on
/// the thread that performs commands. The state must outlive this object and must not move.
class state_snapshot {
public:
  /// Without `chunks`, starts a snapshot of the state machine.
  state_snapshot(replicated_state& state, const snapshot_origin& origin, log_token token,
                 std::unique_ptr<snapshot_source> chunks = nullptr);

  /// Returns the next records, about `snapshot_chunk_bytes` in total, or none at the end.
  std::vector<snapshot_record> next();

  slot_number slot_out() const { return slot_out_; }
  log_token token() const { return token_; }
  /// Returns the memory that the state machine retains only for this snapshot.
  size_t held_bytes() const { return machine_->held_bytes(); }
  bool delays_writes() const { return machine_->delays_writes(); }
  /// Returns the digest of the state machine, the notifications, the singletons and each session's next cid. Valid after `next`
  /// has reached the end.
  state_digest digest() const { return {slot_out_, format_, machine_->digest() + sessions_digest_ + others_digest_}; }

private:
  friend std::string make_mark(const replicated_state&, const mark_description&);
  friend std::unique_ptr<state_snapshot> snapshot_of_mark(std::string_view, const replicated_state&, log_token,
                                                          std::unique_ptr<snapshot_source>);

  /// Returns the next session with its id, or `nullopt` at the end.
  using session_reader = std::function<std::optional<std::pair<uint64_t, session_table::session>>()>;

  state_snapshot(const replicated_state& state, const snapshot_origin& origin, log_token token,
                 std::unique_ptr<snapshot_source> chunks, session_reader sessions);

  template <class S>
  snapshot_record record(record_kind kind, builder<S>& content);
  std::vector<snapshot_record> next_sessions();
  std::vector<snapshot_record> next_notifications();
  std::vector<snapshot_record> next_chunks();
  snapshot_record chunk_record(std::string_view bytes, bool continues);
  std::vector<snapshot_record> end();

  enum class part : uint8_t { head, sessions, notifications, chunks, end, nothing };

  slot_number slot_out_;
  log_token token_;
  uint64_t format_;
  builder<schema::SnapshotHead> head_;
  std::unique_ptr<snapshot_source> machine_;
  session_reader next_session_;
  std::deque<notification_log::part> notifications_;
  size_t notification_record_bytes_ = snapshot_chunk_bytes;
  uint64_t others_digest_; // of the notifications and singletons
  part next_ = part::head;
  bool is_in_chunk_ = false; // the last record announces a further part
  record_number sequence_ = 0;
  uint64_t sessions_written_ = 0;
  uint64_t sessions_digest_ = 0;
};

} // namespace synod
