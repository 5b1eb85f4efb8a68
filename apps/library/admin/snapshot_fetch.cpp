#include "synod/apps/library/admin/snapshot_fetch.hpp"

#include "synod/actors/node/health/node_report.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/system_random.hpp"
#include "synod/apps/library/admin/download.hpp"
#include "synod/messages/operations.hpp"
#include "synod/messages/roles.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod::ctl {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using clock = std::chrono::steady_clock;

constexpr seconds retry_interval{2};
constexpr seconds read_limit{15};      // for a majority to answer
constexpr seconds silence_limit{30};   // between two valid replies
constexpr seconds snapshot_limit{600}; // until the first snapshot chunk arrives, or an export advances
constexpr milliseconds poll_interval{200};
constexpr uint64_t max_window_bytes = 4u << 20;

class snapshot_fetch {
public:
  snapshot_fetch(node_connection& from, unfinished_file& to, const fetch_options& options)
    : self_{from.self()}, from_{from}, to_{to}, options_{options} {}

  fetch_result run() {
    options_.on_wait("reading the latest slot");
    if (!read_barrier())
      return {"no linearizable read succeeded, because the node cannot reach a majority or does not answer"};
    node_report source{{}, from_.status(), {}};
    auto slot_out = source.replica().getSlotOut();
    if (slot_out == 0)
      return {from_.problem() ? synod::text_of(from_.problem()) : "the replica did not report its status"};
    return fetch(download{source.status->getId(), slot_out, std::min(max_window_bytes, options_.bytes_per_second)});
  }

private:
  template <class Schema>
  void send(builder<Schema>& content) {
    self_->send(caf::actor_cast<node_actor>(from_.node()), content.finish());
  }

  void pause(milliseconds duration) {
    self_->receive([] {}, caf::after(duration) >> [] {});
  }

  /// Runs an empty linearizable read. Returns true on success: the replica has then performed all writes acknowledged earlier.
  bool read_barrier() {
    auto number = system_random();
    for (auto started = clock::now(); clock::now() - started < read_limit && !options_.is_cancelled();) {
      builder<schema::Query> query;
      query->setNumber(number);
      operation_writer versions;
      versions.versions({});
      versions.write(query->initOperations());
      send(query);
      auto answered = false, refused = false;
      self_->receive(
        [&](const message<schema::QueryReplies>& replies) {
          answered = replies->getNumber() == number && !replies->getRefused();
          refused = replies->getRefused();
        },
        caf::after(retry_interval) >> [] {});
      if (answered)
        return true;
      if (refused)
        pause(poll_interval);
    }
    return false;
  }

  fetch_result fetch(download transfer) {
    auto started = clock::now();
    auto progressed = started; // the last valid reply, with or without bytes
    auto should_ask = true;
    uint64_t prepared_bytes = 0;
    while (!transfer.complete()) {
      if (options_.is_cancelled())
        return {"the backup was cancelled", true};
      if (clock::now() - progressed > silence_limit)
        return {fmt::format("no valid reply to a snapshot request for {} s", silence_limit.count())};
      if (!transfer.has_started() && clock::now() - started > snapshot_limit)
        return {fmt::format("the replica offered no snapshot of slot {} or later within {} min; check the node's log",
                            transfer.slot_out(), std::chrono::duration_cast<std::chrono::minutes>(snapshot_limit).count())};
      if (std::exchange(should_ask, true))
        ask(transfer);
      auto got = next_chunk();
      if (!got)
        continue;
      switch (transfer.on_chunk(*got)) {
        case download::outcome::accepted:
          if (auto failure = append(got->getBytes()))
            return {synod::text_of(failure), true};
          progressed = clock::now();
          if (options_.on_bytes)
            options_.on_bytes(transfer.received_bytes(), transfer.bytes());
          break;
        case download::outcome::not_ready:
          progressed = clock::now();
          if (std::exchange(prepared_bytes, got->getFileBytes()) != got->getFileBytes())
            started = progressed;
          options_.on_wait(got->getIsPreparing() ? fmt::format("exporting the database: {} MiB", prepared_bytes >> 20)
                                                 : fmt::format("waiting for a snapshot of slot {}", transfer.slot_out()));
          pause(poll_interval);
          break;
        case download::outcome::ignored:
          should_ask = false; // Each answer to a reminder would cause the next reminder.
          break;
        case download::outcome::lost:
          break;
        case download::outcome::failed:
          return {"the snapshot became unavailable during the download; run the backup again"};
      }
    }
    return {};
  }

  void ask(const download& transfer) {
    builder<schema::AskSnapshot> request;
    transfer.write(*request);
    send(request);
  }

  /// Returns null if no chunk arrives within `retry_interval`.
  message<schema::SnapshotChunk> next_chunk() {
    message<schema::SnapshotChunk> got;
    self_->receive([&](const message<schema::SnapshotChunk>& chunk) { got = chunk; },
                   [](const message<schema::QueryReplies>&) {}, // A late reply to a repeated query.
                   caf::after(retry_interval) >> [] {});
    return got;
  }

  caf::error append(capnp::Data::Reader chunk) {
    std::span<const std::byte> bytes{reinterpret_cast<const std::byte*>(chunk.begin()), chunk.size()};
    pause(milliseconds{1000 * bytes.size() / options_.bytes_per_second});
    return to_.append(std::span{&bytes, 1});
  }

  caf::scoped_actor& self_;
  node_connection& from_;
  unfinished_file& to_;
  const fetch_options& options_;
};

} // namespace

fetch_result fetch_backup(node_connection& from, disk& files, unfinished_file& to, const fetch_options& options) {
  if (auto problem = to.append({})) // Detects an unwritable file before the replica takes a snapshot.
    return {synod::text_of(problem), true};
  if (auto fetched = snapshot_fetch{from, to, options}.run(); fetched.problem)
    return fetched;
  auto path = to.flush();
  if (!path)
    return {synod::text_of(path.error()), true};
  auto head = describe_snapshot(files, *path);
  if (auto whole = head ? check_snapshot(files, *path, {}, options.on_verified_bytes) : head.error(); !whole)
    return {"the downloaded snapshot is damaged: " + synod::text_of(whole.error())};
  return {.problem{}, .description = *head};
}

} // namespace synod::ctl
