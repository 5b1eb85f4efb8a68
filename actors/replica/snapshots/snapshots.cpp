#include "synod/actors/replica/snapshots/snapshots.hpp"

#include "synod/actors/role/error_text.hpp"

#include <algorithm>
#include <utility>

namespace synod {

snapshots::snapshots(disk& files, options opts, inventory existing, uint64_t seed)
  : files_{files},
    options_{std::move(opts)},
    random_{static_cast<std::minstd_rand::result_type>(seed)},
    kept_{std::move(existing.kept)},
    retry_{first_pause, last_pause},
    refused_{std::move(existing.refused)} {
  for (auto& path : refused_)
    want(snapshot_slot(path.filename()).value_or(0));
  set_threshold();
}

void snapshots::set_threshold() {
  auto min_bytes = min_threshold_bytes();
  threshold_bytes_ = min_bytes + std::uniform_int_distribution<uint64_t>{0, min_bytes / 4}(random_);
}

// -- taking -------------------------------------------------------------------

void snapshots::begin(std::unique_ptr<state_snapshot> content) {
  source_ = std::move(content);
  in_progress_ = {source_->slot_out(), source_->token(), 0};
  file_ = std::make_shared<unfinished_file>(files_, path_of(in_progress_));
  since_bytes_ = 0;
}

std::optional<disk_work> snapshots::next_work() {
  if (in_flight_ != work::none)
    return std::nullopt;
  if (!obsolete_.empty())
    return remove_obsolete();
  if (!source_)
    return std::nullopt;
  auto records = source_->next();
  return records.empty() ? finish() : write(std::move(records));
}

bool snapshots::exceeds_memory_limit() const {
  return held_bytes() > std::max({min_held_limit_bytes_, in_progress_.bytes / 3, kept_.empty() ? 0 : kept_.back().bytes / 3});
}

void snapshots::give_up_for_memory(time_point now) {
  min_held_limit_bytes_ = 4 * held_bytes();
  ++aborted_;
  give_up(now);
}

disk_work snapshots::remove_obsolete() {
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

disk_work snapshots::write(std::vector<snapshot_record> records) {
  in_flight_ = work::write;
  for (auto& record : records)
    in_progress_.bytes += record_bytes(record.content);
  auto moved = std::make_shared<std::vector<snapshot_record>>(std::move(records));
  return {disk::lane::bulk, [to = file_, moved] {
            std::vector<std::span<const std::byte>> parts;
            for (auto& record : *moved) {
              parts.push_back(std::as_bytes(std::span{&record.header, 1}));
              parts.push_back(std::as_bytes(record.content->words()));
            }
            return to->append(parts);
          }};
}

disk_work snapshots::finish() {
  in_flight_ = work::finish;
  return {disk::lane::bulk, [to = file_] { return to->finish(); }};
}

caf::error snapshots::done(const caf::error& failure, time_point now) {
  auto what = std::exchange(in_flight_, work::none);
  if (what == work::remove)
    return failure ? with_context("cannot remove an old snapshot", failure) : caf::error{};
  if (what == work::abandoned)
    return caf::none;
  if (failure) {
    mark_rare<"snapshots: a write fails">();
    has_failed_ = true;
    give_up(now);
    return runtime_failure("cannot write a snapshot: " + text_of(failure) + "; retrying later");
  }
  if (what != work::finish)
    return caf::none;
  last_digest_ = source_->digest();
  source_.reset();
  file_.reset();
  retry_.reset();
  has_failed_ = false;
  ++count_;
  add(in_progress_);
  return caf::none;
}

void snapshots::give_up(time_point now) {
  if (!source_)
    return;
  source_.reset();
  auto is_kept =
    std::any_of(kept_.begin(), kept_.end(), [this](auto& snapshot) { return snapshot.slot_out == in_progress_.slot_out; });
  if (in_flight_ == work::finish && !is_kept) // The job in flight will still give the file its final name.
    obsolete_.files.push_back(path_of(in_progress_));
  if (in_flight_ == work::write || in_flight_ == work::finish)
    in_flight_ = work::abandoned;
  since_bytes_ = threshold_bytes_;
  retry_.tried(now);
  obsolete_.unfinished.push_back(std::move(file_));
}

void snapshots::add(const snapshot_info& info) {
  std::erase_if(kept_, [&](auto& snapshot) { return snapshot.slot_out == info.slot_out; }); // Its file was replaced.
  auto position = std::find_if(kept_.begin(), kept_.end(), [&](auto& snapshot) { return snapshot.slot_out > info.slot_out; });
  kept_.insert(position, info);
  set_threshold();
  retire_old();
  std::erase(refused_, path_of(info)); // The new file has overwritten the unusable one.
  auto& files = obsolete_.files;
  std::erase(files, path_of(info));
  files.insert(files.end(), refused_.begin(), refused_.end());
  refused_.clear();
}

bool snapshots::replace_damaged(log_token token) {
  auto* info = find(token);
  if (!info)
    return false;
  ++damaged_;
  want(info->slot_out);
  refused_.push_back(path_of(*info));
  kept_.erase(kept_.begin() + (info - kept_.data()));
  return true;
}

// -- kept snapshots -----------------------------------------------------------

const snapshot_info* snapshots::find(log_token token) const {
  auto found = std::find_if(kept_.begin(), kept_.end(), [&](auto& snapshot) { return snapshot.token == token; });
  return found == kept_.end() ? nullptr : &*found;
}

void snapshots::retire_old() {
  for (size_t i = 0; i + max_kept < kept_.size();)
    if (pinned_.contains(kept_[i].token)) {
      ++i;
    } else {
      obsolete_.files.push_back(path_of(kept_[i]));
      kept_.erase(kept_.begin() + static_cast<long>(i));
    }
}

void snapshots::expire_pins(time_point now) {
  if (std::erase_if(pinned_, [&](auto& entry) { return entry.second <= now; }) > 0)
    retire_old();
}

uint64_t snapshots::bytes() const {
  uint64_t sum = 0;
  for (auto& snapshot : kept_)
    sum += snapshot.bytes;
  return sum;
}

// -- recovery at the start ----------------------------------------------------

caf::expected<snapshots::inventory> find_snapshots(disk& files, const std::filesystem::path& directory,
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
    else if (auto slot = snapshot_slot(name))
      slots.push_back(*slot);
  std::ranges::sort(slots);
  snapshots::inventory found;
  for (auto slot : slots) {
    auto path = snapshot_path(directory, slot);
    if (auto info = read_snapshot_header(files, path, origin)) {
      found.kept.push_back(*info);
    } else if (info.error() == caf::sec::invalid_argument) {
      found.problems.push_back(text_of(info.error()));
      found.refused.push_back(path);
    } else {
      return info.error(); // A file that cannot be opened may be intact.
    }
  }
  return found;
}

} // namespace synod
