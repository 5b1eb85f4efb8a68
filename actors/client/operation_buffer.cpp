#include "synod/actors/client/operation_buffer.hpp"

#include <algorithm>
#include <ranges>

namespace synod {

namespace {

constexpr size_t message_bytes = 96; // in addition to the operations

} // namespace

void operation_buffer::clear() {
  packed_.clear();
  submissions_.clear();
  taken_submissions_ = 0;
  taken_ = {};
}

void operation_buffer::drop() {
  take({1, front()});
}

void operation_buffer::remove(const std::vector<size_t>& indexes) {
  operation_buffer kept;
  auto keep = [&](size_t count) {
    part run{count};
    for (size_t i = 0; i < count; ++i) {
      auto& next = kept.submissions_.emplace_back(submissions_[taken_submissions_ + i]);
      run.size = {run.size.count + next.count, run.size.bytes + next.bytes};
    }
    builder<schema::Operations> copy{message_bytes + run.size.bytes};
    packed_.write(*copy, run.size, taken_);
    kept.packed_.append(copy->asReader());
    take(run);
  };
  for (size_t oldest = 0; auto index : indexes) {
    if (index > oldest)
      keep(index - oldest);
    drop();
    oldest = index + 1;
  }
  if (kept.empty())
    return; // Usually the oldest submissions are removed, which needs no copy.
  keep(size());
  *this = std::move(kept);
}

void operation_buffer::put_back(const std::vector<message<schema::Request>>& requests, std::vector<extent> submissions) {
  operation_buffer all;
  for (auto& request : requests)
    all.packed_.append(request->getCommands().getOperations());
  builder<schema::Operations> queued{message_bytes + bytes()};
  packed_.write(*queued, {packed_.count() - taken_.count, bytes()}, taken_);
  all.packed_.append(queued->asReader());
  all.submissions_ = std::move(submissions);
  all.submissions_.append_range(submissions_ | std::views::drop(taken_submissions_));
  *this = std::move(all);
}

operation_buffer::part operation_buffer::next_message(size_t max_count) const {
  part all{size(), {packed_.count() - taken_.count, bytes()}};
  if (all.size.bytes <= full_bytes && all.size.count <= std::min(full_count, max_count))
    return all;
  part part;
  for (auto i = taken_submissions_; i < submissions_.size(); ++i, ++part.submissions) {
    auto& next = submissions_[i];
    auto fits = part.size.bytes + next.bytes <= full_bytes && part.size.count + next.count <= std::min(full_count, max_count);
    if (part.submissions > 0 && !fits)
      break;
    part.size.bytes += next.bytes;
    part.size.count += next.count;
  }
  return part;
}

/// Compacts the buffer once half of it is consumed, because a busy buffer may never become empty.
void operation_buffer::take(const part& prefix) {
  taken_submissions_ += prefix.submissions;
  taken_.count += prefix.size.count;
  taken_.bytes += prefix.size.bytes;
  if (empty())
    return clear();
  if (2 * taken_.bytes < packed_.size_bytes() && 2 * taken_submissions_ < submissions_.size())
    return;
  packed_.drop_front(taken_);
  submissions_.erase(submissions_.begin(), submissions_.begin() + static_cast<ptrdiff_t>(taken_submissions_));
  taken_submissions_ = 0;
  taken_ = {};
}

message<schema::Request> operation_buffer::take_request(uint64_t session, uint64_t first_cid, size_t max_count,
                                                        bool takes_packed) {
  auto part = next_message(max_count);
  builder<schema::Request> built{message_bytes + part.size.bytes};
  auto commands = built->initCommands();
  commands.setSession(session);
  commands.setFirstCid(first_cid);
  packed_.write(commands.initOperations(), part.size, taken_);
  commands.getOperations().setTakesPacked(takes_packed);
  take(part);
  return built.finish();
}

message<schema::Query> operation_buffer::take_query(uint64_t number, const std::function<uint32_t(size_t)>& stream_of,
                                                    bool takes_packed) {
  auto part = next_message(full_count);
  builder<schema::Query> built{message_bytes + part.size.bytes + sizeof(uint32_t) * part.size.count};
  built->setNumber(number);
  if (stream_of) {
    auto streams = built->initStreams(part.size.count);
    for (unsigned submission = 0, next = 0; submission < part.submissions; ++submission)
      for (auto end = next + submissions_[taken_submissions_ + submission].count; next < end; ++next)
        streams.set(next, stream_of(submission));
  }
  packed_.write(built->initOperations(), part.size, taken_);
  built->getOperations().setTakesPacked(takes_packed);
  take(part);
  return built.finish();
}

} // namespace synod
