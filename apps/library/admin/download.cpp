#include "synod/apps/library/admin/download.hpp"

#include "synod/actors/replica/snapshots/snapshot_sender.hpp"

namespace synod::ctl {

void download::write(schema::AskSnapshot::Builder request) const {
  request.setAbove(slot_out_ - 1);
  request.setToken(token_);
  request.setOffset(offset_);
  request.setStream(stream_);
  request.setEndOffset(offset_ + window_bytes_);
}

download::outcome download::on_chunk(schema::SnapshotChunk::Reader chunk) {
  if (chunk.getNode() != from_) // A late reply from a node that was tried earlier.
    return outcome::ignored;
  if (chunk.getToken() == 0)
    return has_started() ? outcome::failed : outcome::not_ready;
  if (has_started() && chunk.getToken() != token_)
    return outcome::failed;
  if (reveals_loss(chunk, stream_, token_, offset_)) {
    ++stream_;
    return outcome::lost;
  }
  auto bytes = chunk.getBytes();
  auto fits = chunk.getSlotOut() >= slot_out_ && chunk.getOffset() == offset_ && bytes.size() > 0
              && bytes.size() <= chunk.getFileBytes() - offset_;
  if (!fits || chunk.getChecksum() != chunk_checksum(bytes, chunk.getToken(), offset_))
    return outcome::ignored;
  token_ = chunk.getToken();
  slot_out_ = chunk.getSlotOut();
  bytes_ = chunk.getFileBytes();
  offset_ += bytes.size();
  return outcome::accepted;
}

} // namespace synod::ctl
