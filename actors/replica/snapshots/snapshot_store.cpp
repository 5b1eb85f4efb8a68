#include "synod/actors/replica/snapshots/snapshot_store.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/disk_errors.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <utility>

namespace synod {

snapshot_store::snapshot_store(disk& files, options opts, inventory existing, uint64_t seed)
  : files_{files},
    options_{std::move(opts)},
    random_{static_cast<std::minstd_rand::result_type>(seed)},
    kept_{std::move(existing.kept)},
    retry_{first_pause, last_pause},
    refused_{std::move(existing.refused)},
    unreadable_{std::move(existing.unreadable)} {
  for (auto& path : refused_)
    want(snapshot_slot(path.filename()).value_or(0));
  set_threshold();
}

void snapshot_store::set_threshold() {
  auto min_bytes = min_threshold_bytes();
  threshold_bytes_ = min_bytes + std::uniform_int_distribution<uint64_t>{0, min_bytes / 4}(random_);
}

// -- taking -------------------------------------------------------------------

void snapshot_store::begin(std::unique_ptr<state_snapshot> content, uint64_t database_bytes, time_point now) {
  constexpr uint64_t max_margin_bytes = 256u << 20;
  source_ = std::move(content);
  in_progress_ = {source_->slot_out(), source_->token(), 0};
  if (!options_.are_exports || is_wanted(in_progress_.slot_out))
    file_ = std::make_shared<unfinished_file>(files_, path_of(in_progress_));
  if (is_exporting())
    drop_pins_before(now);
  min_free_bytes_ = options_.are_exports ? options_.reserve_bytes + std::min(database_bytes, max_margin_bytes) : 0;
  is_scan_due_ = false;
  since_bytes_ = 0;
}

std::optional<disk_work> snapshot_store::next_work(bool has_output) {
  if (in_flight_ != work::none)
    return std::nullopt;
  if (!obsolete_.empty())
    return remove_obsolete();
  if (!source_ || !has_output)
    return std::nullopt;
  auto records = source_->next();
  return records.empty() ? finish() : write(std::move(records));
}

bool snapshot_store::exceeds_memory_limit() const {
  return held_bytes() > std::max({min_held_limit_bytes_, in_progress_.bytes / 3, kept_.empty() ? 0 : kept_.back().bytes / 3});
}

void snapshot_store::give_up_for_memory(time_point now) {
  min_held_limit_bytes_ = 4 * held_bytes();
  ++aborted_;
  give_up(now);
}

disk_work snapshot_store::remove_obsolete() {
  for (auto& snapshot : kept_)
    check_invariant(!std::ranges::contains(obsolete_.files, path_of(snapshot)), "truncated",
                    "the snapshot with slot_out {} would be removed, although it is kept", snapshot.slot_out);
  in_flight_ = work::remove;
  return {disk::lane::bulk,
          [&files = files_, these = std::exchange(obsolete_, {}), directory = options_.directory]() -> caf::error {
            for (auto& file : these.unfinished)
              file->discard();
            caf::error last;
            for (auto& file : these.files)
              if (auto failure = files.remove(file))
                last = std::move(failure);
            return last || these.files.empty() ? last : files.sync_directory(directory);
          }};
}

disk_work snapshot_store::write(std::vector<snapshot_record> records) {
  in_flight_ = work::write;
  for (auto& record : records)
    in_progress_.bytes += record_bytes(record.content);
  auto moved = std::make_shared<std::vector<snapshot_record>>(std::move(records));
  return {disk::lane::bulk, [&files = files_, directory = options_.directory, min_free = min_free_bytes_, to = file_, moved] {
            // A database cannot continue on a full disk, so the snapshot must stop first.
            if (auto free = min_free > 0 ? files.free_bytes(directory) : min_free; free && *free < min_free)
              return disk_full_error(directory.string() + ": the database needs the remaining free space");
            std::vector<std::span<const std::byte>> parts;
            for (auto& record : *moved)
              std::ranges::copy(record.parts(), std::back_inserter(parts));
            return to ? to->append(parts) : caf::error{};
          }};
}

disk_work snapshot_store::finish() {
  in_flight_ = work::finish;
  return {disk::lane::bulk, [to = file_] { return to ? to->finish() : caf::error{}; }};
}

std::optional<disk_work> snapshot_store::next_reread(slot_number slot_out, time_point now) {
  if (in_flight_ != work::none || !is_reread_due(slot_out, now))
    return std::nullopt;
  if (!std::exchange(reread_at_, now + reread_pause))
    return std::nullopt; // Other replicas usually help sooner, and that needs no restart.
  auto ahead = std::ranges::count_if(unreadable_, [&](auto& file) { return file.slot_out > slot_out; });
  rereading_ = unreadable_[unreadable_.size() - 1 - rereads_++ % static_cast<size_t>(ahead)];
  in_flight_ = work::reread;
  auto read = [&files = files_, path = snapshot_path(options_.directory, rereading_->slot_out),
               offset = rereading_->readable_bytes]() -> caf::error {
    auto file = files.open(path);
    if (!file)
      return file.error();
    // The job continues at the last failure, so that a bad block does not cause a read of the whole file each time.
    for (std::vector<std::byte> buffer(256u << 10); *offset < (*file)->size();) {
      auto part = std::span{buffer}.first(std::min(buffer.size(), (*file)->size() - *offset));
      if (auto failure = (*file)->read(*offset, part))
        return failure;
      *offset += part.size();
    }
    return caf::none;
  };
  return disk_work{disk::lane::bulk, std::move(read)};
}

caf::error snapshot_store::done(const caf::error& failure, time_point now) {
  auto what = std::exchange(in_flight_, work::none);
  if (what == work::remove)
    return failure ? with_context("cannot remove an old snapshot", failure) : caf::error{};
  if (what == work::reread && !failure)
    returned_ = rereading_;
  if (what == work::abandoned || what == work::reread)
    return caf::none;
  if (failure) {
    mark_rare<"snapshots: a write fails">();
    has_failed_ = true;
    give_up(now);
    if (options_.are_exports) // Its receiver asks another replica, or asks again.
      wanted_ = 0;
    return runtime_failure("cannot write a snapshot: " + text_of(failure) + "; retrying later");
  }
  if (what != work::finish)
    return caf::none;
  last_digest_ = source_->digest();
  source_.reset();
  retry_.reset();
  has_failed_ = false;
  ++digests_;
  if (!std::exchange(file_, nullptr))
    return caf::none;
  ++count_;
  if (options_.are_exports)
    pin(in_progress_, now);
  if (options_.are_exports && wanted_ <= in_progress_.slot_out) // The removal of the file must not cause another export.
    wanted_ = 0;
  add(in_progress_);
  return caf::none;
}

void snapshot_store::give_up(time_point now) {
  if (!source_)
    return;
  source_.reset();
  auto is_kept =
    std::any_of(kept_.begin(), kept_.end(), [this](auto& snapshot) { return snapshot.slot_out == in_progress_.slot_out; });
  if (in_flight_ == work::finish && !is_kept && file_) // The job in flight will still give the file its final name.
    obsolete_.files.push_back(path_of(in_progress_));
  if (in_flight_ == work::write || in_flight_ == work::finish)
    in_flight_ = work::abandoned;
  since_bytes_ = threshold_bytes_;
  retry_.tried(now);
  if (file_)
    obsolete_.unfinished.push_back(std::move(file_));
}

void snapshot_store::add(const snapshot_info& info) {
  std::erase_if(kept_, [&](auto& snapshot) { return snapshot.slot_out == info.slot_out; }); // Its file was replaced.
  auto position = std::find_if(kept_.begin(), kept_.end(), [&](auto& snapshot) { return snapshot.slot_out > info.slot_out; });
  kept_.insert(position, info);
  set_threshold();
  std::erase(refused_, path_of(info)); // The new file has overwritten the unusable one.
  auto& files = obsolete_.files;
  std::erase(files, path_of(info));
  retire_old();
  // An unreadable snapshot of a later slot may be the last copy of truncated slots.
  std::erase_if(unreadable_, [&](auto& file) { return file.slot_out <= info.slot_out; });
  for (auto& path : std::exchange(refused_, {})) {
    auto stays = std::ranges::contains(unreadable_, snapshot_slot(path.filename()), &unreadable_file::slot_out);
    (stays ? refused_ : files).push_back(path);
  }
}

void snapshot_store::discard_all() {
  for (auto& snapshot : std::exchange(kept_, {}))
    discard(snapshot);
  wanted_ = 0;
}

bool snapshot_store::replace_damaged(log_token token, const caf::error& why) {
  auto* info = find(token);
  if (!info)
    return false;
  ++damaged_;
  want(info->slot_out);
  refused_.push_back(path_of(*info));
  if (is_unreadable(why))
    unreadable_.insert(std::ranges::upper_bound(unreadable_, info->slot_out, {}, &unreadable_file::slot_out),
                       {info->slot_out, why});
  kept_.erase(kept_.begin() + (info - kept_.data()));
  return true;
}

// -- kept snapshots -----------------------------------------------------------

const snapshot_info* snapshot_store::find(log_token token) const {
  auto found = std::find_if(kept_.begin(), kept_.end(), [&](auto& snapshot) { return snapshot.token == token; });
  return found == kept_.end() ? nullptr : &*found;
}

slot_number snapshot_store::first_export() const {
  return !options_.are_exports ? 0 : !kept_.empty() ? kept_.front().slot_out : file_ ? in_progress_.slot_out : 0;
}

void snapshot_store::retire_old() {
  for (size_t i = 0; i + (options_.are_exports ? 0 : max_kept) < kept_.size();)
    if (pinned_.contains(kept_[i].token)) {
      ++i;
    } else {
      obsolete_.files.push_back(path_of(kept_[i]));
      kept_.erase(kept_.begin() + static_cast<long>(i));
    }
}

void snapshot_store::expire_pins(time_point now) {
  drop_pins_before(options_.are_exports ? now - export_lifetime : now);
}

void snapshot_store::drop_pins_before(time_point end) {
  if (std::erase_if(pinned_, [&](auto& entry) { return entry.second <= end; }) > 0)
    retire_old();
}

uint64_t snapshot_store::bytes() const {
  uint64_t sum = 0;
  for (auto& snapshot : kept_)
    sum += snapshot.bytes;
  return sum;
}

// -- recovery at the start ----------------------------------------------------

caf::expected<snapshot_store::inventory> find_snapshots(disk& files, const std::filesystem::path& directory,
                                                        const snapshot_origin& origin) {
  if (auto failure = files.make_directory(directory))
    return failure;
  auto names = files.list(directory);
  if (!names)
    return names.error();
  std::vector<slot_number> slots;
  for (auto& name : *names)
    if (name.ends_with(unfinished_suffix))
      static_cast<void>(files.remove(directory / name)); // Nothing refers to this file, so a failure is harmless.
    else if (auto slot = snapshot_slot(name); slot && snapshot_path(directory, *slot).filename() == name)
      slots.push_back(*slot);
  std::ranges::sort(slots);
  snapshot_store::inventory found;
  for (auto slot : slots) {
    auto path = snapshot_path(directory, slot);
    auto info = read_snapshot_header(files, path, origin);
    if (info && info->slot_out != slot) // Such a copy would count as a second snapshot.
      info = invalid_input(fmt::format("{}: has slot_out {}, expected the number in its name", path.string(), info->slot_out));
    if (info) {
      found.kept.push_back(*info);
    } else if (info.error() == caf::sec::invalid_argument) {
      found.problems.push_back(text_of(info.error()));
      found.refused.push_back(path);
      if (is_unreadable(info.error()))
        found.unreadable.push_back({slot, info.error()});
    } else {
      return info.error(); // A file that cannot be opened may be intact.
    }
  }
  return found;
}

} // namespace synod
