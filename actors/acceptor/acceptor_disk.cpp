// Stable storage, disk space, and the replies that wait for the disk.
#include "synod/actors/acceptor/acceptor.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"

#include <spdlog/spdlog.h>

namespace synod {

// -- stable storage -----------------------------------------------------------

/// Schedules a write through the mailbox, so that the messages already in it share the sync (group commit). If a write is in
/// flight, its completion starts the next one.
void acceptor::sync_soon() {
  if (is_sync_pending_ || (log_->writing() && !replies_.has_due_votes()))
    return;
  is_sync_pending_ = true;
  send(this, sync_atom_v);
}

void acceptor::on_sync() {
  is_sync_pending_ = false;
  if (replies_.has_due_votes())
    send_due_replies();
  submit_log_work();
}

/// A disk error stops the process, unless the disk is full and `when_full` is set.
disk::completion acceptor::when_done(std::function<void()> then, std::function<void()> when_full) {
  return {caf::actor_cast<caf::actor>(this), [this, then = std::move(then), when_full = std::move(when_full)](auto& failure) {
            auto is_full = when_full && is_disk_full(failure);
            if (failure && !is_full)
              return fail(failure);
            if (is_full)
              when_full();
            else
              then();
            on_disk_progress();
          }};
}

void acceptor::submit(disk_work work, std::function<void()> then, std::function<void()> when_full) {
  environment_->files().submit(work.lane, std::move(work.run), when_done(std::move(then), std::move(when_full)));
}

void acceptor::on_disk_progress() {
  update_disk_state();
  // Update the highest slot before sending votes. Otherwise a read could miss a slot that is already decided.
  accepted_.durable(log_->durable());
  release_segments();
  send_due_replies();
  submit_log_work();
}

void acceptor::submit_log_work() {
  if (auto write = log_->next_write()) {
    replies_.on_write_started();
    ++syncs_;
    writes_since_ = clock().now();
    submit_write(std::move(*write));
  }
  if (marked_ < log_->durable() && !std::exchange(is_marking_, true))
    delayed_send(this, mark_delay, wake_atom_v);
  if (auto release = log_->next_release())
    submit(std::move(*release), [this] { log_->released(); }, [this] { log_->release_failed(); });
  if (auto segment = log_->next_segment()) {
    segment_backoff_.tried(clock().now());
    submit(std::move(*segment), [this] { log_->segment_prepared(); }, [this] { log_->segment_failed(); });
    measure_disk_space();
  }
}

void acceptor::submit_write(disk::records write) {
  auto on_written = [this] {
    log_->written();
    auto now = clock().now();
    auto took = now - *std::exchange(writes_since_, std::nullopt);
    sync_times_.add(took);
    disk_latency_.add(took, now);
  };
  environment_->files().append(std::move(write), when_done(on_written, [this] { log_->write_failed(); }));
}

std::chrono::milliseconds acceptor::pending_write_time() const {
  return std::chrono::duration_cast<std::chrono::milliseconds>(writes_since_ ? clock().now() - *writes_since_
                                                                             : std::chrono::nanoseconds{0});
}

void acceptor::fail(const caf::error& why) {
  environment_->fatal("acceptor: " + text_of(why));
  quit(why);
}

void acceptor::store_mark() {
  auto on_finished = [this] {
    is_marking_ = false;
    disk_latency_.on_mark_finished(clock().now());
  };
  auto on_stored = [this, on_finished, record = log_->durable()] {
    marked_ = record;
    on_finished();
  };
  submit(log_->mark(), on_stored, on_finished);
}

/// If all nodes have started during an outage of their disks, their doubts block the cluster, and with it the repair.
void acceptor::retry_unreadable_records() {
  if (!log_->lacks_unreadable_records() || !retry_read_at_ || clock().now() < *retry_read_at_)
    return;
  retry_read_at_.reset();
  submit(log_->retry_unreadable(), [this] { retry_read_at_ = clock().now(); });
}

// -- disk space ---------------------------------------------------------------

bool acceptor::has_space_for_promise() const {
  return log_->has_space(record_kind::promise, small_record_bytes, disk_space_.full());
}

void acceptor::measure_disk_space() {
  if (std::exchange(is_measuring_disk_space_, true))
    return;
  auto free_bytes = std::make_shared<uint64_t>(0);
  auto measure = [&files = environment_->files(), directory = log_->directory(), free_bytes]() -> caf::error {
    auto measured = files.free_bytes(directory);
    if (!measured)
      return measured.error();
    *free_bytes = *measured;
    return caf::none;
  };
  submit({disk::lane::background, std::move(measure)}, [this, free_bytes] {
    is_measuring_disk_space_ = false;
    disk_space_.set_free_bytes(*free_bytes);
  });
}

/// Logs and reports each change between full and not full.
void acceptor::update_disk_state() {
  disk_space_.lacks_segment(log_->lacks_space());
  if (!log_->lacks_space())
    segment_backoff_.reset();
  auto full = disk_space_.take_change();
  if (!full)
    return;
  log_->set_disk_full(*full);
  auto left_bytes = disk_space_.free_bytes().value_or(0);
  if (*full) {
    events_.changed("out of disk space", log_->lacks_space() ? "the log cannot be extended" : "free space is below the reserve",
                    {{"free_bytes", left_bytes}});
    environment_->log().warn(
      "acceptor: the disk is full: free_bytes={} disk-reserve={}; this acceptor gets no new slots until you free space in {}",
      left_bytes, options_.reserve_bytes, environment_->data_directory().string());
  } else {
    events_.changed("ready for new slots", "the disk has enough free space", {{"free_bytes", left_bytes}});
    environment_->log().info("acceptor: disk space is available again: free_bytes={}", left_bytes);
  }
  report_disk_state();
}

/// A lost report is harmless, because a full disk is reported on every tick, and reports expire at the leader.
void acceptor::report_disk_state() {
  if (leader_)
    send_p2b({leader_, replies_.durable_ballot(), {}, 0});
}

void acceptor::on_tick() {
  delayed_send(this, disk_check_interval, tick_atom_v);
  report_lease_expiry();
  truncation_.expect_reports(clock().now());
  measure_disk_space();
  retry_unreadable_records();
  if (!is_marking_ && !log_->writing() && disk_latency_.start_probe(clock().now())) {
    is_marking_ = true;
    store_mark();
  }
  log_->try_release_again();
  if (auto write = log_->repeat_write())
    submit_write(std::move(*write));
  if (log_->lacks_space() && segment_backoff_.due(clock().now())) {
    log_->try_segment_again();
    submit_log_work();
  }
  if (disk_space_.full())
    report_disk_state();
}

// -- replies ------------------------------------------------------------------

/// Sends a p1b or Learned as soon as `record` is durable and the values are in memory.
void acceptor::reply_when_durable(pending_replies::chunk_reply outgoing, record_number record) {
  outgoing.decided_below = accepted_.decided_below();
  auto key = outgoing.key;
  std::optional<pending_replies::read> needed_read;
  if (auto reason = replies_.hold(std::move(outgoing), record, needed_read))
    return events_.ignored(key.is_learn ? "learn" : "p1a", *reason, {{"first_slot", key.first}});
  if (needed_read)
    submit(log_->read(std::move(needed_read->where), std::move(needed_read->into)),
           [this, number = needed_read->number] { replies_.values_read(number); });
  if (record <= log_->durable())
    send_due_replies();
  else
    sync_soon();
}

void acceptor::send_due_replies() {
  auto before = replies_.durable_ballot();
  auto due = replies_.release(log_->durable());
  if (replies_.durable_ballot() != before)
    hooks().report(paxos_event::promised, replies_.durable_ballot());
  for (auto& vote : due.votes)
    send_p2b(vote);
  for (auto& report : due.chunks) {
    if (report.key.is_learn)
      send_learned(report);
    else
      send_p1b(report);
  }
}

void acceptor::send_p2b(const pending_replies::vote& outgoing) {
  builder<schema::P2b> reply{128 + 8 * outgoing.slots.size()};
  reply->setAcceptor(options_.node);
  write(outgoing.under, reply->initBallot());
  reply->setAckOffset(outgoing.ack_offset);
  auto slots = reply->initSlots(static_cast<unsigned>(outgoing.slots.size()));
  auto now_ms = environment_->wall_clock_ms();
  for (unsigned i = 0; i < slots.size(); ++i) {
    slots.set(i, outgoing.slots[i]);
    history_.durable(outgoing.slots[i], outgoing.under, now_ms);
    if (hooks().wants(paxos_event::voted)) [[unlikely]] {
      auto* kept = accepted().find(outgoing.slots[i]);
      hooks().report(paxos_event::voted, outgoing.under, outgoing.slots[i],
                     kept && kept->under == outgoing.under ? kept->pvalue : message<schema::Pvalue>{});
    }
  }
  reply->setFull(disk_space_.full());
  reply->setWallClock(now_ms);
  send_paxos(unknown_node, caf::actor_cast<leader_actor>(outgoing.leader), reply.finish());
}

void acceptor::send_p1b(pending_replies::chunk_reply& outgoing) {
  builder<schema::P1b> reply{chunk_header_bytes + outgoing.content.bytes};
  reply->setAcceptor(options_.node);
  write(outgoing.promised, reply->initBallot());
  reply->setScout(outgoing.key.scout);
  reply->setFirstSlot(outgoing.key.first);
  reply->setNextSlot(outgoing.content.items.empty() ? 0 : outgoing.content.next);
  reply->setWallClock(environment_->wall_clock_ms());
  reply->setDecidedBelow(outgoing.decided_below);
  reply->setFirstKept(accepted_.first_kept());
  reply->setFull(disk_space_.full());
  if (outgoing.lost)
    write(outgoing.lost, reply->initDoubt());
  auto list = reply->initPvalues(static_cast<unsigned>(outgoing.content.items.size()));
  for (unsigned i = 0; i < list.size(); ++i)
    list.set(i, outgoing.content.items[i].pvalue.as_data());
  send_paxos(unknown_node, caf::actor_cast<leader_actor>(outgoing.to), reply.finish());
}

void acceptor::send_learned(pending_replies::chunk_reply& outgoing) {
  builder<schema::Learned> reply{chunk_header_bytes + outgoing.content.bytes};
  reply->setAcceptor(options_.node);
  reply->setFirstSlot(outgoing.key.first);
  reply->setNextSlot(outgoing.content.next);
  reply->setDecidedBelow(outgoing.decided_below);
  reply->setNumber(outgoing.learn_number);
  reply->setFirstKept(accepted_.first_kept());
  auto size = static_cast<unsigned>(outgoing.content.items.size());
  auto accepted = reply->initAccepted(size);
  auto pvalues = reply->initPvalues(outgoing.key.with_values ? size : 0);
  for (unsigned i = 0; i < size; ++i) {
    auto& item = outgoing.content.items[i];
    accepted[i].setSlot(item.slot);
    write(item.under, accepted[i].initBallot());
    if (outgoing.key.with_values)
      pvalues.set(i, item.pvalue.as_data());
  }
  send(caf::actor_cast<replica_actor>(outgoing.to), reply.finish());
}

} // namespace synod
