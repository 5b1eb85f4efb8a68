// Serves a replica's snapshots to lagging replicas and for backups.
#pragma once

#include "synod/actors/replica/snapshots/snapshots.hpp"
#include "synod/messages/roles.hpp"

#include <memory>
#include <optional>
#include <vector>

namespace synod {

/// Answers each AskSnapshot with one chunk. A transfer starts with the latest snapshot, and pins that file so that newer
/// snapshots do not interrupt it. The records of each chunk are validated before it is sent, so the source notices damage itself.
///
/// Bounds: `max_transfers` at a time; further requesters get an empty reply. Each transfer holds at most `chunk_bytes` and one
/// record in memory, and one snapshot on disk. It expires after `idle_timeout` without a request.
class snapshot_serving {
public:
  using requester = caf::strong_actor_ptr; ///< used as a key; this class sends nothing
  using time_point = backoff::time_point;

  static constexpr size_t max_transfers = 2;
  static constexpr size_t max_chunk_bytes = 1u << 20;
  static constexpr std::chrono::seconds idle_timeout{10};

  snapshot_serving(disk& files, node_id here, size_t chunk_bytes) : files_{files}, here_{here}, chunk_bytes_{chunk_bytes} {}

  /// Returns the disk job that reads the chunk, or `nullopt` if the request cannot be served. In that case, send `empty_reply`
  /// unless `is_reading_for(from)`.
  std::optional<disk_work> on_ask(const requester& from, schema::AskSnapshot::Reader request, snapshots& available,
                                  time_point now);
  /// Returns why `on_ask` last returned `nullopt`.
  const char* refusal_reason() const { return refusal_reason_; }
  message<schema::SnapshotChunk> empty_reply() const;

  /// Call when the disk job has finished or failed. Returns the reply to send.
  message<schema::SnapshotChunk> done(const requester& to, const caf::error& failure);

  /// Returns the token of the snapshot that is sent to this requester, or 0 if there is none.
  log_token token_for(const requester& to) const;
  bool is_reading_for(const requester& from) const;
  void clear() { transfers_.clear(); }

private:
  struct transfer {
    requester handle;
    snapshot_info info;
    time_point until;
    bool reading = false;
    uint64_t offset = 0;
    std::shared_ptr<std::vector<std::byte>> bytes;
    std::shared_ptr<uint64_t> checked{}; // the offset of the first record that no disk job has validated
  };

  transfer* find(const requester& from, time_point now);

  disk& files_;
  node_id here_;
  size_t chunk_bytes_;
  std::vector<transfer> transfers_;
  const char* refusal_reason_ = "";
};

/// Returns a checksum over a chunk's bytes, its snapshot's token and its offset.
uint64_t chunk_checksum(capnp::Data::Reader bytes, log_token token, uint64_t offset);

} // namespace synod
