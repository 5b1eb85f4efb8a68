#include "synod/actors/replica/snapshots/state_loader.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"

#include <spdlog/spdlog.h>

namespace synod {

state_loader::outcome state_loader::start(const std::vector<std::string>& problems, time_point now) {
  for (auto& problem : problems)
    host_.log().error("replica: {}", problem);
  skipped_problem_ = problems.empty() ? "" : problems.back();
  if (!local_.latest() && problems.empty() && !options_.directory) {
    is_starting_ = false;
    return outcome::loaded;
  }
  drop_state(local_.latest() ? *local_.latest() : snapshot_info{}, now);
  return outcome::continues;
}

void state_loader::install(const snapshot_info& fetched, time_point now) {
  mark_rare<"replica: installs a snapshot">();
  check_invariant(fetched.slot_out > execution_.highest_slot_out(), "R4", "a snapshot with slot_out {} would replace slot_out {}",
                  fetched.slot_out, execution_.highest_slot_out());
  drop_state(fetched, now);
}

void state_loader::drop_state(const snapshot_info& next, time_point now) {
  events_.changed("loading a snapshot", is_starting_ ? "it starts" : "the fetched file is intact", {{"slot_out", next.slot_out}});
  local_.give_up(now); // A snapshot in progress refers to the old state.
  auto stand_in = options_.fresh_state();
  stand_in.members = {};
  file_ = next;
  job_ = std::make_shared<job>();
  job_->state = execution_.install(std::move(stand_in));
  is_freeing_ = true;
  log_progress_ = log_progress(host_, "replica: restoring its snapshot");
}

disk_work state_loader::next_job() {
  if (is_freeing_)
    return {disk::lane::bulk, [&host = host_, own = job_, is_open = !is_starting_] {
              if (auto* storage = own->state->machine.traits().storage; storage && !own->state->members.empty() && is_open)
                storage->close();
              own->state.reset();
              host.share_freed_memory();
              return caf::error{};
            }};
  job_ = std::make_shared<job>();
  job_->state = options_.fresh_state();
  const state_directory::replacement file{file_->token != 0 ? file_->slot_out : 0, !is_starting_, !options_.is_alone,
                                          !options_.is_alone || skipped_problem_.empty()};
  return {disk::lane::bulk, [&host = host_, own = job_, path = local_.path_of(*file_), origin = options_.origin,
                             directory = options_.directory, file] {
            auto on_progress = [&](uint64_t bytes, uint64_t) {
              own->loaded_bytes = bytes;
              if (own->is_cancelled)
                throw std::runtime_error{"the node stops"};
            };
            caf::error failure;
            try {
              if (!directory) {
                if (auto read = restore_snapshot(host.files(), path, origin, *own->state, on_progress); !read)
                  failure = read.error();
              } else if (auto stored = directory->load(*own->state, file, on_progress)) {
                own->stored = std::move(*stored);
              } else {
                failure = stored.error();
              }
            } catch (...) {
              failure = runtime_failure(path.string() + ": cannot be loaded: " + text_of(std::current_exception()));
            }
            if (failure)
              own->state.reset();
            host.share_freed_memory();
            return failure;
          }};
}

state_loader::outcome state_loader::on_job_done(const caf::error& failure) {
  auto done = std::exchange(job_, nullptr);
  if (std::exchange(is_freeing_, false)) {
    host_.share_freed_memory();
    return is_starting_ && !local_.latest() && !options_.directory ? start_empty() : outcome::continues;
  }
  commit_ = done->stored.commit;
  if (!done->stored.damage.empty())
    return start_damaged(done->stored.damage);
  if (!failure)
    return finish(std::move(*done->state));
  auto is_file_damaged = failure == caf::sec::invalid_argument && file_->token != 0;
  if (is_starting_ && is_file_damaged)
    return skip_damaged(failure);
  failure_ = failure;
  if (!is_starting_ && options_.directory && !is_file_damaged)
    return outcome::fatal;
  if (!is_starting_)
    file_.reset();
  return outcome::failed;
}

state_loader::outcome state_loader::skip_damaged(const caf::error& damage) {
  mark_rare<"snapshots: a start skips a damaged file">();
  host_.log().error("replica: {}", text_of(damage));
  if (skipped_problem_.empty())
    skipped_problem_ = text_of(damage);
  local_.replace_damaged(file_->token, damage);
  if (!local_.latest() && !options_.directory)
    return start_empty();
  file_ = local_.latest() ? *local_.latest() : snapshot_info{};
  return outcome::continues;
}

state_loader::outcome state_loader::start_empty() {
  if (options_.is_alone) {
    failure_ = (local_.has_unreadable() ? runtime_failure : invalid_input)(
      skipped_problem_ + ": no snapshot can be used, and there is no other replica to fetch one from");
    return outcome::failed;
  }
  host_.log().error(
    "replica: no snapshot can be used; starting empty, and fetching a snapshot from another replica if the log was truncated");
  skipped_problem_.clear();
  return finish(options_.fresh_state());
}

state_loader::outcome state_loader::start_damaged(const std::string& damage) {
  if (options_.is_alone) {
    failure_ = (local_.has_unreadable() ? runtime_failure : invalid_input)(
      (skipped_problem_.empty() ? damage + ": the database is damaged" : skipped_problem_ + "; " + damage)
      + ", and there is no other replica; restore a backup");
    return outcome::failed;
  }
  mark_rare<"replica: starts with a damaged database">();
  host_.log().error("replica: {}: the database is damaged; fetching the state of another replica; check the disk", damage);
  failure_ = runtime_failure(damage);
  file_.reset();
  is_starting_ = false;
  return outcome::needs_snapshot;
}

state_loader::outcome state_loader::finish(replicated_state loaded) {
  if (!is_starting_) {
    host_.log().info("replica: installed a snapshot of slot {}, skipping {} slots", loaded.slot_out,
                     loaded.slot_out - execution_.highest_slot_out());
    local_.add(*file_);
  } else if (options_.directory && commit_.slot_out != 0) {
    host_.log().info("replica: opened its database: slot_out={} bytes={}", commit_.slot_out, commit_.directory_bytes);
  } else if (!skipped_problem_.empty()) {
    host_.log().warn("replica: skipped an unusable snapshot; continuing from the snapshot of slot {}", loaded.slot_out);
  }
  events_.changed("continuing from a snapshot", "it is loaded", {{"slot_out", loaded.slot_out}});
  if (options_.directory)
    local_.discard_all();
  else
    local_.retire_old();
  execution_.install(std::move(loaded));
  file_.reset();
  failure_ = {};
  is_starting_ = false;
  return outcome::loaded;
}

void state_loader::on_tick() {
  if (is_freeing_)
    host_.share_freed_memory(); // In one step at the end, this would block the loop for long.
  else if (job_)
    log_progress_(loaded_bytes(), file_->bytes);
}

void state_loader::cancel() {
  if (job_)
    job_->is_cancelled = true;
}

unsigned state_loader::percent() const {
  return file_ && file_->bytes > 0 ? static_cast<unsigned>(loaded_bytes() * 100 / file_->bytes) : 0;
}

void state_loader::describe(status_entries& to) const {
  auto bytes = file_ ? file_->bytes : 0;
  to.gauge("snapshot bytes loaded", in_bytes(loaded_bytes()), "Part of the snapshot that has been read")
    .gauge("snapshot bytes to load", in_bytes(bytes), "Size of the snapshot that is being loaded")
    .problem("replica-loading", awaits_state(),
             failure_ ? "the replica of this node has failed to load its state, and fetches a snapshot: " + text_of(failure_)
                          + "; if no replica has a state, restore the cluster"
                      : fmt::format(
                          "the replica of this node is loading a snapshot: {} %, {} of {} MiB; its other roles work; wait for it",
                          percent(), loaded_bytes() >> 20, bytes >> 20));
}

} // namespace synod
