#include "synod/actors/replica/snapshot_serving.hpp"

#include <xxhash.h>

#include <algorithm>

namespace synod {

uint64_t chunk_checksum(capnp::Data::Reader bytes, log_token token, uint64_t offset) {
  return XXH3_64bits_withSeed(bytes.begin(), bytes.size(), token + offset);
}

/// Returns the requester's transfer, which is created if necessary, or null if there are too many.
snapshot_serving::one* snapshot_serving::find(const asker& from, time_point now) {
  std::erase_if(askers_, [&](auto& x) { return x.until <= now && !x.reading; });
  auto known = std::find_if(askers_.begin(), askers_.end(), [&](auto& x) { return x.who == from; });
  if (known != askers_.end())
    return &*known;
  if (askers_.size() >= max_askers)
    return nullptr;
  return &askers_.emplace_back(one{from, {}, now, false, 0, nullptr});
}

bool snapshot_serving::waits(const asker& from) const {
  return std::any_of(askers_.begin(), askers_.end(), [&](auto& x) { return x.who == from && x.reading; });
}

std::optional<disk_work> snapshot_serving::on_ask(const asker& from, schema::AskSnapshot::Reader asked, snapshots& have,
                                                  time_point now) {
  auto refuse = [this](const char* reason) {
    refusal_reason_ = reason;
    return std::nullopt;
  };
  auto* wanted = asked.getToken() != 0 ? have.find(asked.getToken()) : nullptr;
  auto offset = wanted ? asked.getOffset() : 0; // If the requested snapshot is gone, send the latest from its start.
  auto* what = wanted ? wanted : have.latest();
  if (!what || what->slot_out <= asked.getAbove() || offset >= what->bytes)
    return refuse(what ? "the snapshot is too old, or the offset is past its end" : "this replica has no snapshot");
  auto* to = find(from, now);
  if (!to || to->reading)
    return refuse(to ? "a chunk is already being read" : "too many transfers are in progress");
  to->what = *what;
  to->until = now + patience;
  to->offset = offset;
  to->reading = true;
  to->bytes = std::make_shared<std::vector<std::byte>>(std::min<uint64_t>(chunk_bytes_, what->bytes - offset));
  have.pin(*what, to->until);
  return disk_work{disk::lane::bulk, [&files = files_, path = have.path_of(*what), offset, into = to->bytes]() -> caf::error {
                     auto file = files.open(path);
                     return file ? (*file)->read(offset, *into) : file.error();
                   }};
}

message<schema::SnapshotChunk> snapshot_serving::nothing() const {
  builder<schema::SnapshotChunk> chunk;
  chunk->setNode(here_);
  return chunk.finish();
}

message<schema::SnapshotChunk> snapshot_serving::done(const asker& to, const caf::error& failure) {
  auto found = std::find_if(askers_.begin(), askers_.end(), [&](auto& x) { return x.who == to && x.reading; });
  if (found == askers_.end())
    return nothing();
  found->reading = false;
  auto bytes = std::move(found->bytes);
  if (failure)
    return nothing();
  capnp::Data::Reader data{reinterpret_cast<const capnp::byte*>(bytes->data()), bytes->size()};
  builder<schema::SnapshotChunk> chunk{bytes->size() + 128};
  chunk->setNode(here_);
  chunk->setToken(found->what.token);
  chunk->setSlotOut(found->what.slot_out);
  chunk->setFileBytes(found->what.bytes);
  chunk->setOffset(found->offset);
  chunk->setBytes(data);
  chunk->setChecksum(chunk_checksum(data, found->what.token, found->offset));
  return chunk.finish();
}

} // namespace synod
