#include "synod/actors/replica/snapshots/snapshot_copy.hpp"

#include "synod/actors/replica/snapshots/snapshot_serving.hpp"
#include "synod/actors/role/error_text.hpp"

#include <algorithm>
#include <utility>

namespace synod {

void snapshot_copy::next_source() {
  source_.reset();
  ++sources_;
  reset_download();
}

void snapshot_copy::reset_download() {
  if (current_.file || current_.state)
    dropped_.push_back(std::exchange(current_, {}));
  info_ = {};
  offset_ = 0;
  is_requested_ = false;
  attempts_ = 0;
}

void snapshot_copy::add_credit(time_point now) {
  auto passed = std::min<time_point::duration>(now - credited_, max_credit);
  credited_ = now;
  auto max_bytes = std::max<int64_t>(1, static_cast<int64_t>(options_.bytes_per_second) * max_credit.count() / 1000);
  auto earned = std::chrono::duration_cast<std::chrono::microseconds>(passed).count()
                * static_cast<int64_t>(options_.bytes_per_second) / 1'000'000;
  credit_bytes_ = std::min(max_bytes, credit_bytes_ + earned);
}

std::optional<snapshot_copy::chunk_request> snapshot_copy::to_ask(const node_set& connected, std::optional<node_id> leading,
                                                                  time_point now) {
  if (!wanted_ || working_ || !after_failure_.due(now) || (info_.token != 0 && offset_ == info_.bytes))
    return std::nullopt;
  add_credit(now);
  if (is_requested_ && !retry_.due(now))
    return std::nullopt;
  if (!is_requested_ && (credit_bytes_ <= 0 || (info_.token == 0 && !retry_.due(now))))
    return std::nullopt;
  // Keep a disconnected source for a few attempts if it has sent chunks, because another source starts at offset 0.
  if (source_ && (attempts_ >= max_attempts || (!connected.contains(*source_) && info_.token == 0)))
    next_source();
  if (!source_) {
    std::vector<node_id> order{connected.begin(), connected.end()};
    std::stable_partition(order.begin(), order.end(), [&](auto node) { return node != leading; });
    if (order.empty())
      return std::nullopt;
    source_ = order[sources_ % order.size()];
  }
  ++attempts_;
  if (std::exchange(is_requested_, true) == false)
    retry_.reset();
  retry_.tried(now);
  if (!connected.contains(*source_))
    return std::nullopt;
  return chunk_request{*source_, slot_out_, info_.token, offset_};
}

std::optional<disk_work> snapshot_copy::on_chunk(schema::SnapshotChunk::Reader chunk) {
  auto ignore = [this](const char* reason) {
    ignore_reason_ = reason;
    return std::nullopt;
  };
  if (!wanted_ || !is_requested_ || chunk.getNode() != source_ || working_)
    return ignore("no chunk is expected from this replica");
  if (chunk.getToken() == 0) {
    next_source();
    return ignore("the replica offers no snapshot, so the next one will be asked");
  }
  auto bytes = chunk.getBytes();
  auto fits = chunk.getOffset() + bytes.size() <= chunk.getFileBytes() && bytes.size() > 0
              && bytes.size() <= snapshot_serving::max_chunk_bytes;
  if (!fits || chunk.getChecksum() != chunk_checksum(bytes, chunk.getToken(), chunk.getOffset()))
    return ignore("its size or checksum is wrong, so it will be requested again");
  if (chunk.getToken() != info_.token) {
    if (chunk.getOffset() != 0 || chunk.getSlotOut() <= slot_out_)
      return ignore("it is not the start of a snapshot above slot_out");
    reset_download();
    info_ = {chunk.getSlotOut(), chunk.getToken(), chunk.getFileBytes()};
    current_.file = std::make_shared<unfinished_file>(files_, snapshot_path(options_.directory, info_.slot_out), ".fetched");
  }
  if (chunk.getOffset() != offset_)
    return ignore("it does not have the requested offset");
  is_requested_ = false;
  attempts_ = 0;
  working_ = true;
  writing_bytes_ = bytes.size();
  credit_bytes_ -= static_cast<int64_t>(bytes.size());
  auto copy = std::make_shared<std::vector<std::byte>>(bytes.size());
  std::copy(bytes.begin(), bytes.end(), reinterpret_cast<capnp::byte*>(copy->data()));
  return disk_work{disk::lane::bulk, [to = current_.file, copy] {
                     std::span<const std::byte> part{*copy};
                     return to->append({&part, 1});
                   }};
}

snapshot_copy::outcome snapshot_copy::done(const caf::error& failure, time_point now) {
  working_ = false;
  auto is_first = offset_ == 0;
  offset_ += std::exchange(writing_bytes_, 0);
  if (failure) {
    problem_ = text_of(failure);
    lacked_space_ = is_disk_full(failure);
    next_source();
    if (is_first && is_disk_full(failure)) // Retrying the first chunk is cheap, and space may be freed soon.
      after_failure_.reset();
    after_failure_.tried(now);
    return outcome::failed;
  }
  if (current_.state)
    return outcome::restored;
  return offset_ == info_.bytes ? outcome::complete : outcome::needs_more;
}

disk_work snapshot_copy::restore(replicated_state fresh) {
  current_.state = std::make_shared<replicated_state>(std::move(fresh));
  working_ = true;
  return {disk::lane::bulk,
          [&files = files_, origin = options_.origin, info = info_, from = current_.file, into = current_.state]() -> caf::error {
            auto path = from->flush();
            if (!path)
              return path.error();
            auto found = restore_snapshot(files, *path, origin, *into);
            auto failure = found ? caf::error{} : found.error();
            if (found && *found != info)
              failure = caf::make_error(caf::sec::invalid_argument, path->string() + ": is not the requested snapshot");
            return failure ? failure : from->finish();
          }};
}

snapshot_copy::restored snapshot_copy::take() {
  restored result{std::move(*current_.state), info_};
  current_ = {};
  after_failure_.reset();
  wanted_ = false;
  source_.reset();
  sources_ = 0;
  reset_download();
  return result;
}

void snapshot_copy::give_up() {
  if (working_)
    return;
  wanted_ = false;
  source_.reset();
  reset_download();
}

std::optional<disk_work> snapshot_copy::discard() {
  if (dropped_.empty())
    return std::nullopt;
  auto these = std::make_shared<std::vector<download>>(std::exchange(dropped_, {}));
  return disk_work{disk::lane::bulk, [these]() -> caf::error {
                     for (auto& abandoned : *these)
                       if (abandoned.file)
                         abandoned.file->discard();
                     these->clear();
                     return caf::none;
                   }};
}

bool snapshot_copy::should_report_no_source(time_point now) {
  if (!wanted() || in_progress()) {
    missing_.reset();
    return false;
  }
  if (missing_ && !missing_->due(now))
    return false;
  auto warns = missing_.has_value();
  if (!missing_)
    missing_.emplace(first_wait, max_wait);
  missing_->tried(now);
  return warns;
}

} // namespace synod
