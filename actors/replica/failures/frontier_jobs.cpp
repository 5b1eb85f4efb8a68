#include "synod/actors/replica/failures/frontier_jobs.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"

namespace synod {

namespace {

/// Returns the first slot that may make the note untrue or outdated.
slot_number first_slot_of(const frontier_note& note) {
  return std::min(note.frontier ? note.frontier->slot : UINT64_MAX,
                  note.interrupted ? note.interrupted->operation.slot : UINT64_MAX);
}

} // namespace

frontier_jobs::frontier_jobs(replica_actor::base& actor, environment& host, const frontier_files::contents& stored,
                             uint64_t reserve_bytes)
  : actor_{actor},
    host_{host},
    files_{stored.files},
    why_no_page_{stored.why_no_page},
    reserve_bytes_{reserve_bytes},
    note_slot_{stored.has_stored_note ? std::optional{first_slot_of(stored.note)} : std::nullopt},
    stored_revision_{stored.abstained.revision()} {}

void frontier_jobs::store(const abstentions& all) {
  submit([all](auto& files) { return files.store(all); }, [this, revision = all.revision()] { stored_revision_ = revision; });
}

void frontier_jobs::remove_note() {
  submit([](auto& files) { return files.remove_note(); }, [this] { note_slot_.reset(); });
}

void frontier_jobs::leave_note(const std::shared_ptr<operation_tracker>& tracker, std::optional<failed_operation> stuck) {
  if (!files_)
    return;
  tracker->freeze_stopped(stuck);
  auto write = [tracker, files = *files_] {
    if (tracker->write_note())
      files.remove_page();
    return caf::error{};
  };
  host_.files().submit(disk::lane::background, write, {});
}

void frontier_jobs::measure_disk(std::function<void(bool has_space)> then) {
  if (std::exchange(is_measuring_, true))
    return;
  // The replica's directory may be on a disk of its own.
  auto measure = [&files = host_.files(), directory = host_.data_directory() / "replica", needed = reserve_bytes_] {
    auto free = files.free_bytes(directory);
    return free && *free > needed ? caf::error{} : caf::error{caf::sec::runtime_error};
  };
  auto on_done = [this, then = std::move(then)](const caf::error& is_full) {
    is_measuring_ = false;
    then(!is_full);
  };
  host_.files().submit(disk::lane::background, measure, {caf::actor_cast<caf::actor>(&actor_), std::move(on_done)});
}

/// `then` runs after a success.
void frontier_jobs::submit(std::function<caf::error(const frontier_files&)> job, std::function<void()> then) {
  write_ = write_stage::in_flight;
  auto on_done = [this, then = std::move(then)](const caf::error& failure) {
    if (failure && !is_disk_full(failure))
      return host_.fatal("replica: " + text_of(failure));
    write_ = failure ? write_stage::failed : write_stage::none;
    if (failure)
      return events_.delayed("decision", "the disk is too full for an abstention or for removing the note");
    then();
  };
  host_.files().submit(disk::lane::background, [files = files_, job = std::move(job)] { return files ? job(*files) : caf::none; },
                       {caf::actor_cast<caf::actor>(&actor_), std::move(on_done)});
}

} // namespace synod
