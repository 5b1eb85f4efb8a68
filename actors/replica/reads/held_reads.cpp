#include "synod/actors/replica/reads/held_reads.hpp"

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/messages/operations.hpp"

#include <algorithm>
#include <utility>

namespace synod {

namespace {

constexpr size_t part_overhead_bytes = 256; // of a part of a query, in addition to its operations
constexpr size_t part_header_bytes = 64;

/// Returns the number of runs of equal streams, from the operation `first` on. A list of the wrong size counts as one run.
size_t count_parts(schema::Query::Reader query, unsigned first) {
  auto streams = query.getStreams();
  size_t parts = 1;
  if (streams.size() == query.getOperations().getCount())
    for (auto i = first + 1; i < streams.size(); ++i)
      if (streams[i] != streams[i - 1])
        ++parts;
  return parts;
}

bool has_only_commands(schema::Query::Reader query) {
  for (operation_reader all{query.getOperations()}; all.next();)
    if (all->what() != operation::kind::command)
      return false;
  return true;
}

} // namespace

size_t held_reads::bytes_of(const message<schema::Query>& query) {
  return query.size_bytes() + (count_parts(*query, 0) - 1) * part_overhead_bytes;
}

void held_reads::add(pending_read read) {
  if (read.stream) {
    if (current_ != read.stream && streams_.contains(*read.stream)) // The turn has ended while the read was paused.
      std::erase(served_streams_, *read.stream);
    current_ = read.stream;
    return streams_[*current_].push_front(std::move(read));
  }
  auto streams = read.content->getStreams();
  auto parts = count_parts(*read.content, read.first);
  if (parts == 1 || !has_only_commands(*read.content)) {
    auto stream = read.first < streams.size() ? streams[read.first] : 0;
    return append(stream, std::move(read));
  }
  mark_rare<"replica: splits a held query by connection">();
  // Copy each run into a query of its own, so that answering it need not decode the operations before it.
  operation_reader all{read.content->getOperations()};
  operation_writer run;
  for (unsigned i = 0; all.next(); ++i) {
    if (i < read.first)
      continue;
    run.command(all->texts());
    if (i + 1 < streams.size() && streams[i + 1] == streams[i])
      continue;
    builder<schema::Query> part{part_header_bytes + run.size_bytes()};
    part->setNumber(read.content->getNumber());
    run.write(part->initOperations());
    auto share_bytes = read.counted_bytes / parts--;
    read.counted_bytes -= share_bytes;
    append(streams[i], {part.finish(), read.from, share_bytes, 0, i + 1 - run.count()});
    run.clear();
  }
}

void held_reads::append(uint32_t stream, pending_read read) {
  auto& queue = streams_[stream];
  if (queue.empty())
    new_streams_.push_back(stream);
  read.stream = stream;
  queue.push_back(std::move(read));
}

pending_read held_reads::take() {
  if (!current_) {
    auto prefers_new = ++turns_ % 4 != 0;
    auto& from = served_streams_.empty() || (prefers_new && !new_streams_.empty()) ? new_streams_ : served_streams_;
    current_ = from.front();
    from.pop_front();
  }
  auto& queue = streams_.at(*current_);
  auto next = std::move(queue.front());
  queue.pop_front();
  if (queue.empty())
    streams_.erase(*std::exchange(current_, std::nullopt));
  return next;
}

void held_reads::end_turn() {
  if (current_)
    served_streams_.push_back(*std::exchange(current_, std::nullopt));
}

void held_reads::park(pending_read read) {
  add(std::move(read));
  parked_streams_.push_back(*std::exchange(current_, std::nullopt));
}

void held_reads::unpark(uint32_t stream) {
  if (std::erase(parked_streams_, stream) > 0)
    served_streams_.push_back(stream);
}

pending_read* held_reads::parked(uint32_t stream) {
  return std::ranges::contains(parked_streams_, stream) ? &streams_.at(stream).front() : nullptr;
}

void held_reads::remove_if(const std::function<bool(pending_read&)>& drops) {
  end_turn();
  for (auto* order : {&new_streams_, &served_streams_, &parked_streams_})
    std::erase_if(*order, [&](uint32_t stream) {
      auto& queue = streams_.at(stream);
      std::erase_if(queue, drops);
      return queue.empty() && streams_.erase(stream) > 0;
    });
}

size_t held_reads::counted_bytes() const {
  size_t sum = 0;
  for (auto& [stream, queue] : streams_)
    for (auto& read : queue)
      sum += read.counted_bytes;
  return sum;
}

} // namespace synod
