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

void state_loader::convert(const retention_points& points, uint64_t directory_bytes, time_point now) {
  check_invariant(execution_.has_whole_slots(), "S2", "a conversion would commit a part of slot {}", execution_.slot_out());
  drop_state({.slot_out = execution_.slot_out(), .bytes = directory_bytes}, now);
  job_->converts = points;
  log_progress_ = log_progress(host_, "replica: converting its database");
}

bool state_loader::retry_if_due(time_point now) {
  if (failed_reads_ == 0 || is_loading() || !next_read_.due(now))
    return false;
  drop_state({}, now);
  return true;
}

void state_loader::job::on_progress(uint64_t bytes) {
  loaded_bytes = bytes;
  if (is_cancelled)
    throw std::runtime_error{"the node stops"};
}

void state_loader::drop_state(const snapshot_info& next, time_point now) {
  auto* cause = is_starting_ ? "it starts" : next.token != 0 ? "the fetched file is intact" : "it opens its database again";
  events_.changed("loading a snapshot", cause, {{"slot_out", next.slot_out}});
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
    return {
      disk::lane::bulk, [&host = host_, own = job_, is_open = !is_starting_, directory = options_.directory] {
        caf::error failure;
        if (own->converts) {
          auto done = directory->convert(*own->state, *own->converts, [&](uint64_t bytes, uint64_t) { own->on_progress(bytes); });
          if (done)
            own->conversion = std::move(*done);
          else
            failure = done.error();
        } else if (auto* storage = own->state->machine.traits().storage; storage && !own->state->members.empty() && is_open) {
          storage->close();
        }
        own->state.reset();
        host.share_freed_memory();
        return failure;
      }};
  job_ = std::make_shared<job>();
  job_->state = options_.fresh_state();
  const state_directory::replacement file{file_->token != 0 ? file_->slot_out : 0, is_fetched(), !options_.is_alone,
                                          is_starting_ && (!options_.is_alone || skipped_problem_.empty())};
  return {disk::lane::bulk, [&host = host_, own = job_, path = local_.path_of(*file_), origin = options_.origin,
                             directory = options_.directory, file] {
            auto on_progress = [&](uint64_t bytes, uint64_t) { own->on_progress(bytes); };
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

state_loader::outcome state_loader::on_job_done(const caf::error& failure, time_point now) {
  auto done = std::exchange(job_, nullptr);
  if (std::exchange(is_freeing_, false)) {
    host_.share_freed_memory();
    conversion_ = std::move(done->conversion);
    if (failure) {
      failure_ = failure;
      return outcome::fatal;
    }
    return is_starting_ && !local_.latest() && !options_.directory ? start_empty() : outcome::continues;
  }
  commit_ = done->stored.commit;
  if (done->stored.is_unreadable)
    return start_unreadable(done->stored.damage, now);
  failed_reads_ = 0;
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
    return is_starting_ ? outcome::failed : outcome::fatal;
  }
  mark_rare<"replica: starts with a damaged database">();
  host_.log().error("replica: {}: the database is damaged; fetching the state of another replica; check the disk", damage);
  failure_ = runtime_failure(damage);
  file_.reset();
  is_starting_ = false;
  return outcome::needs_snapshot;
}

state_loader::outcome state_loader::start_unreadable(const std::string& problem, time_point now) {
  failure_ = runtime_failure(problem);
  if (options_.is_alone)
    return is_starting_ ? outcome::failed : outcome::fatal;
  if (failed_reads_++ == 0)
    host_.log().error("replica: {}; trying again, and fetching the state of another replica if that fails; check the disk",
                      problem);
  next_read_.tried(now);
  file_.reset();
  is_starting_ = false;
  return outcome::needs_snapshot;
}

state_loader::outcome state_loader::finish(replicated_state loaded) {
  check_invariant(is_starting_ || loaded.slot_out >= execution_.highest_slot_out(), "R4",
                  "a state with slot_out {} would replace slot_out {}", loaded.slot_out, execution_.highest_slot_out());
  if (is_fetched()) {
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
  if (is_freeing_ && !job_->converts)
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
    .problem("replica-loading", awaits_state(), problem_text());
}

std::string state_loader::problem_text() const {
  if (failed_reads_ > 0)
    return "the replica of this node cannot read its database: " + text_of(failure_)
           + "; it tries again, or fetches a snapshot; check the disk";
  if (failure_)
    return "the replica of this node has failed to load its state, and fetches a snapshot: " + text_of(failure_)
           + "; if no replica has a state, restore the cluster";
  return fmt::format("the replica of this node is {}: {} %, {} of {} MiB; its other roles work; wait for it",
                     job_ && job_->converts ? "converting its database" : "loading a snapshot", percent(), loaded_bytes() >> 20,
                     file_ ? file_->bytes >> 20 : 0);
}

} // namespace synod
