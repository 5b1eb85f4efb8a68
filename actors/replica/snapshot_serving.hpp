// Serves a replica's snapshots to lagging replicas and for backups.
#pragma once

#include "synod/actors/replica/snapshots.hpp"
#include "synod/messages/roles.hpp"

#include <memory>
#include <optional>
#include <vector>

namespace synod {

/// Answers each AskSnapshot with one chunk. A transfer starts with the latest snapshot, and pins that file so that newer
/// snapshots do not interrupt it.
///
/// Bounds: `max_transfers` at a time; further requesters get an empty reply. Each transfer holds at most `chunk_bytes` in memory
/// and one snapshot on disk. It expires after `idle_timeout` without a request.
class snapshot_serving {
public:
  using asker = caf::strong_actor_ptr; ///< used as a key; this class sends nothing
  using time_point = backoff::time_point;

  static constexpr size_t max_askers = 2;
  static constexpr size_t max_chunk_bytes = 1u << 20;
  static constexpr std::chrono::seconds patience{10};

  snapshot_serving(disk& files, node_id here, size_t chunk_bytes) : files_{files}, here_{here}, chunk_bytes_{chunk_bytes} {}

  /// Returns the disk job that reads the chunk, or `nullopt` if the request cannot be served. In that case, send `empty_reply`
  /// unless `is_reading_for(from)`.
  std::optional<disk_work> on_ask(const asker& from, schema::AskSnapshot::Reader asked, snapshots& have, time_point now);
  /// Returns why `on_ask` last returned `nullopt`.
  const char* refusal_reason() const { return refusal_reason_; }
  message<schema::SnapshotChunk> nothing() const;

  /// Call when the disk job has finished or failed. Returns the reply to send.
  message<schema::SnapshotChunk> done(const asker& to, const caf::error& failure);

  bool waits(const asker& from) const;
  void clear() { askers_.clear(); }

private:
  struct one {
    asker who;
    snapshot_info what;
    time_point until;
    bool reading = false;
    uint64_t offset = 0;
    std::shared_ptr<std::vector<std::byte>> bytes;
  };

  one* find(const asker& from, time_point now);

  disk& files_;
  node_id here_;
  size_t chunk_bytes_;
  std::vector<one> askers_;
  const char* refusal_reason_ = "";
};

/// Returns a checksum over a chunk's bytes, its snapshot's token and its offset.
uint64_t chunk_checksum(capnp::Data::Reader bytes, log_token token, uint64_t offset);

} // namespace synod
