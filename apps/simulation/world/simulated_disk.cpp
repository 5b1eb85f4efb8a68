#include "synod/apps/simulation/world/simulated_disk.hpp"

#include "synod/actors/role/cached_file.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/messages/roles.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <set>

namespace synod::simulation {

namespace fs = std::filesystem;

namespace {

caf::error io_error(const fs::path& path, const char* what) {
  return file_error(path.string() + ": " + what + ": Input/output error (simulated)", EIO);
}

caf::error no_such_file(const fs::path& path, const char* what) {
  return file_error(path.string() + ": " + what + ": No such file (simulated)", ENOENT);
}

caf::error full(const fs::path& path, const char* what) {
  return disk_full_error(path.string() + ": " + what + ": No space left on device (simulated)");
}

} // namespace

class plugged_file : public cached_file {
public:
  plugged_file(simulated_disk& on, std::shared_ptr<simulated_disk::plug_state> plug, simulated_disk::content_ptr content,
               fs::path path)
    : disk_{on}, plug_{std::move(plug)}, content_{std::move(content)}, path_{std::move(path)} {}

  size_t size() const override { return content_->cached.size(); }

  caf::error write(size_t offset, std::span<const std::span<const std::byte>> parts) override {
    if (!plug_->on)
      return caf::none;
    auto unplugged = !plug_->count_operation();
    auto fails = !unplugged && disk_.fails(disk_operation::write);
    if (disk_.faults_.copies_on_write && disk_.free_bytes() == 0)
      return full(path_, "cannot write");
    for (auto& part : parts) {
      auto end = offset + part.size();
      if (auto grows = end - std::min(end, content_->cached.size()); grows > disk_.free_bytes()) {
        disk_.write(*content_, offset, part.first(part.size() - std::min<size_t>(part.size(), grows - disk_.free_bytes())));
        return full(path_, "cannot write");
      }
      if ((fails || unplugged) && disk_.random_.chance(500'000))
        break; // A partial write.
      disk_.write(*content_, offset, part);
      offset += part.size();
    }
    return fails ? io_error(path_, "cannot write") : caf::error{};
  }

  caf::error sync() override {
    if (!plug_->count_operation())
      return caf::none;
    if (disk_.on_sync)
      disk_.on_sync();
    auto fails = disk_.fails(disk_operation::sync);
    auto stores_some = !disk_.faults_.refuses_syncs && !disk_.faults_.refuses_writes;
    auto& file = *content_;
    if (!fails)
      file.stored.resize(file.cached.size());
    for (auto sector : file.dirty) {
      if (fails && sector * simulated_disk::sector_bytes / disk::block_bytes * disk::block_bytes >= file.stored.size())
        file.unwritten.insert(sector);
      if (!fails || (stores_some && disk_.random_.chance(500'000)))
        disk_.store(file, sector);
      if (fails || file.unwritten.contains(sector))
        file.unstored.insert(sector);
      file.is_dirty[sector] = false;
    }
    file.dirty.clear();
    return fails ? io_error(path_, "cannot sync") : caf::error{};
  }

  caf::error evict() override {
    auto failure = sync();
    if (!failure && plug_->on)
      disk_.evict(*content_, 1'000'000);
    return failure;
  }

  caf::error truncate(size_t bytes) override {
    if (!plug_->count_operation())
      return caf::none;
    if (disk_.refuses(disk_operation::write))
      return io_error(path_, "cannot truncate");
    auto sectors = bytes / simulated_disk::sector_bytes + 1;
    content_->cached.resize(bytes);
    content_->is_dirty.resize(sectors);
    std::erase_if(content_->dirty, [&](auto sector) { return sector >= sectors; });
    for (auto* all : {&content_->unstored, &content_->unwritten})
      std::erase_if(*all, [&](auto sector) { return sector * simulated_disk::sector_bytes >= bytes; });
    return caf::none;
  }

  caf::error read(size_t offset, std::span<std::byte> into) const override {
    if (offset + into.size() > content_->cached.size())
      return runtime_failure(path_.string() + ": cannot read beyond the end of the file");
    if (plug_->on && disk_.fails_to_read(is_refused(offset, into.size())))
      return io_error(path_, "cannot read");
    for (auto block : content_->unreadable)
      if (block >= offset / disk::block_bytes && block * disk::block_bytes < offset + into.size())
        return io_error(path_, "cannot read");
    if (!into.empty())
      std::memcpy(into.data(), content_->cached.data() + offset, into.size());
    return caf::none;
  }

protected:
  void count_append(size_t bytes) { disk_.appended_bytes_ += bytes; }

private:
  bool is_refused(size_t offset, size_t bytes) const {
    if (const auto& refuses = disk_.faults_.refuses_read)
      for (auto block = offset - offset % disk::block_bytes; block < offset + bytes; block += disk::block_bytes)
        if (refuses(path_.string(), block))
          return true;
    return false;
  }

  simulated_disk& disk_;
  std::shared_ptr<simulated_disk::plug_state> plug_;
  simulated_disk::content_ptr content_;
  fs::path path_;
};

/// A file opened for appending. Each write zeroes the rest of its last block.
class records_file : public plugged_file {
public:
  using plugged_file::plugged_file;

  caf::error write(size_t offset, std::span<const std::span<const std::byte>> parts) override {
    auto end = offset;
    for (auto& part : parts)
      end += part.size();
    count_append(end - offset);
    auto block_end = std::min((end + disk::block_bytes - 1) / disk::block_bytes * disk::block_bytes, size());
    const std::vector<std::byte> zeros(block_end - std::min(end, block_end));
    std::vector<std::span<const std::byte>> all{parts.begin(), parts.end()};
    all.emplace_back(zeros);
    return plugged_file::write(offset, all);
  }
};

class plugged_disk : public disk {
public:
  plugged_disk(simulated_disk& on, std::shared_ptr<simulated_disk::plug_state> plug, simulated_disk::submit_function on_submit)
    : disk_{on}, plug_{std::move(plug)}, on_submit_{std::move(on_submit)} {}

  caf::expected<std::vector<std::string>> list(const fs::path& directory) override {
    if (fails_to_look_up())
      return io_error(directory, "cannot read");
    return names_in(directory);
  }

  caf::error make_directory(const fs::path& directory) override { return sync_directory(directory); }

  caf::expected<std::unique_ptr<file>> open(const fs::path& path) override {
    if (fails_to_look_up())
      return io_error(path, "cannot open");
    auto found = disk_.cached_names_.find(path.string());
    if (found == disk_.cached_names_.end())
      return no_such_file(path, "cannot open");
    return file_of(found->second, path);
  }

  caf::expected<std::unique_ptr<file>> open_to_append(const fs::path& path) override {
    if (fails_to_look_up())
      return io_error(path, "cannot open");
    auto found = disk_.cached_names_.find(path.string());
    if (found == disk_.cached_names_.end())
      return no_such_file(path, "cannot open");
    return std::unique_ptr<file>{new records_file{disk_, plug_, found->second, path}};
  }

  caf::expected<std::unique_ptr<file>> create(const fs::path& path) override {
    auto made = std::make_shared<simulated_disk::content>();
    if (!plug_->count_operation())
      return file_of(made, path);
    if (disk_.fails(disk_operation::write))
      return io_error(path, "cannot create");
    if (disk_.free_bytes() == 0)
      return full(path, "cannot create");
    disk_.change({{}, path.string(), made});
    return file_of(made, path);
  }

  caf::error rename(const fs::path& from, const fs::path& to) override {
    if (!plug_->count_operation())
      return caf::none;
    auto found = disk_.cached_names_.find(from.string());
    if (found == disk_.cached_names_.end() && disk_.refuses(disk_operation::write))
      return io_error(from, "cannot rename");
    if (found == disk_.cached_names_.end())
      return rename_directory(from.string() + "/", to.string() + "/") ? caf::error{} : no_such_file(from, "cannot rename");
    if (disk_.fails(disk_operation::write))
      return io_error(from, "cannot rename");
    disk_.change({from.string(), to.string(), found->second});
    return caf::none;
  }

  caf::error remove(const fs::path& path) override {
    for (auto& name : names_in(path))
      if (auto failure = remove(path / name))
        return failure;
    if (!plug_->count_operation())
      return caf::none;
    if (disk_.refuses(disk_operation::write))
      return io_error(path, "cannot remove");
    disk_.change({path.string(), {}, nullptr});
    return caf::none;
  }

  caf::error sync_directory(const fs::path& directory) override {
    if (!plug_->count_operation())
      return caf::none;
    if (disk_.fails(disk_operation::sync))
      return io_error(directory, "cannot sync");
    std::erase_if(disk_.not_synced_, [&](auto& change) {
      auto is_here = fs::path{change.new_name.empty() ? change.old_name : change.new_name}.parent_path() == directory;
      if (is_here)
        simulated_disk::apply(change, disk_.stored_names_);
      return is_here;
    });
    std::erase_if(disk_.renamed_directories_,
                  [&](auto& change) { return fs::path{change.new_prefix}.parent_path().parent_path() == directory; });
    return caf::none;
  }

  caf::expected<uint64_t> free_bytes(const fs::path&) override { return disk_.free_bytes(); }

  uint64_t used_bytes(const fs::path& directory) override {
    const simulated_disk::inspection only_sizes;
    return disk::used_bytes(directory);
  }

  void submit(lane where, std::function<caf::error()> work, completion done) override {
    if (!plug_->on)
      return;
    if (on_submit_)
      return on_submit_(where, std::move(work), std::move(done));
    done.notify(work());
  }

private:
  bool fails_to_look_up() { return plug_->on && disk_.fails_to_read(disk_.faults_.refuses_lookups); }

  /// Returns the files and subdirectories. Empty directories are not visible.
  std::vector<std::string> names_in(const fs::path& directory) const {
    std::set<std::string> found;
    auto inside = directory.string() + "/";
    for (auto& [path, content] : disk_.cached_names_)
      if (path.starts_with(inside))
        found.insert(path.substr(inside.size(), path.find('/', inside.size()) - inside.size()));
    return {found.begin(), found.end()};
  }

  /// The stored names change at once, and a power cut may undo that. Returns false if there is no such directory.
  bool rename_directory(const std::string& from, const std::string& to) {
    auto is_inside = [&](const std::string& path) { return path.starts_with(from) || path.starts_with(to); };
    std::erase_if(disk_.not_synced_, [&](auto& change) { return is_inside(change.old_name) || is_inside(change.new_name); });
    std::erase_if(disk_.stored_names_, [&](auto& entry) { return is_inside(entry.first); });
    for (auto all = disk_.cached_names_; auto& [path, content] : all)
      if (path.starts_with(from))
        disk_.cached_names_[to + path.substr(from.size())] = disk_.stored_names_[to + path.substr(from.size())] = content;
    if (std::erase_if(disk_.cached_names_, [&](auto& entry) { return entry.first.starts_with(from); }) == 0)
      return false;
    disk_.renamed_directories_.push_back({from, to});
    return true;
  }

  std::unique_ptr<file> file_of(simulated_disk::content_ptr content, const fs::path& path) {
    return std::make_unique<plugged_file>(disk_, plug_, std::move(content), path);
  }

  simulated_disk& disk_;
  std::shared_ptr<simulated_disk::plug_state> plug_;
  simulated_disk::submit_function on_submit_;
};

std::unique_ptr<disk> simulated_disk::plug(submit_function on_submit) {
  unplug();
  plug_ = std::make_shared<plug_state>();
  return std::make_unique<plugged_disk>(*this, plug_, std::move(on_submit));
}

void simulated_disk::unplug() {
  if (plug_)
    plug_->on = false;
}

void simulated_disk::unplug_after(uint64_t operations) {
  if (plug_)
    plug_->operations_left = operations;
}

void simulated_disk::refuse_reads(std::string suffix, size_t begin, size_t end) {
  faults_.refuses_read = [suffix = std::move(suffix), begin, end](const std::string& path, size_t offset) {
    return path.ends_with(suffix) && offset < end && offset + disk::block_bytes > begin;
  };
}

void simulated_disk::end_outage() {
  faults_ = {.error_per_million = faults_.error_per_million, .torn = faults_.torn, .copies_on_write = faults_.copies_on_write};
}

/// Counts the operation.
bool simulated_disk::is_chosen_to_fail(operation kind) {
  return failing_[std::to_underlying(kind)] == counts_[std::to_underlying(kind)]++;
}

/// Counts a modifying operation.
bool simulated_disk::refuses(operation kind) {
  return is_chosen_to_fail(kind) || faults_.refuses_writes || (kind == operation::sync && faults_.refuses_syncs);
}

bool simulated_disk::fails_to_read(bool is_refused) {
  auto fails = inspections_ == 0 && (is_chosen_to_fail(operation::read) || is_refused);
  refused_reads_ += fails ? 1 : 0;
  return fails;
}

bool simulated_disk::evict(uint32_t per_million) {
  auto has_changed = false;
  for (auto& [path, file] : cached_names_)
    has_changed |= evict(*file, per_million);
  return has_changed;
}

bool simulated_disk::evict(content& of, uint32_t per_million) {
  auto has_changed = false;
  std::optional<size_t> block;
  auto is_evicted = false;
  for (auto sector : std::set{of.unstored}) {
    auto begin = sector * sector_bytes;
    if (std::exchange(block, begin / disk::block_bytes) != begin / disk::block_bytes)
      is_evicted = random_.chance(per_million);
    if (!is_evicted)
      continue;
    for (auto i = begin; i < std::min(begin + sector_bytes, of.cached.size()); ++i) {
      auto stored = i < of.stored.size() ? of.stored[i] : std::byte{0};
      has_changed |= std::exchange(of.cached[i], stored) != stored;
    }
    of.unstored.erase(sector);
    of.unwritten.erase(sector);
  }
  return has_changed;
}

void simulated_disk::fill(std::optional<uint64_t> left_bytes) {
  size_bytes_ = left_bytes ? std::optional{used_bytes() + *left_bytes} : std::nullopt;
}

/// Returns the total size of all files that have a name, including unsynced growth.
uint64_t simulated_disk::used_bytes() const {
  uint64_t used = 0;
  for (auto& [path, file] : cached_names_)
    used += file->cached.size();
  return used;
}

uint64_t simulated_disk::free_bytes() const {
  return size_bytes_ ? *size_bytes_ - std::min(*size_bytes_, used_bytes()) : unlimited_bytes;
}

void simulated_disk::write(content& to, size_t offset, std::span<const std::byte> bytes) {
  if (bytes.empty())
    return;
  if (auto end = offset + bytes.size(); end > to.cached.size()) {
    to.cached.resize(end);
    to.is_dirty.resize(end / sector_bytes + 1);
  }
  std::memcpy(to.cached.data() + offset, bytes.data(), bytes.size());
  for (auto sector = offset / sector_bytes; sector <= (offset + bytes.size() - 1) / sector_bytes; ++sector)
    if (!to.is_dirty[sector]) {
      to.is_dirty[sector] = true;
      to.dirty.push_back(sector);
      to.unstored.erase(sector);
      to.unreadable.erase(sector * sector_bytes / disk::block_bytes);
    }
}

/// Copies one sector from the cache to the stored content, up to the stored file size.
void simulated_disk::store(content& of, size_t sector) {
  auto begin = sector * sector_bytes;
  auto end = std::min({begin + sector_bytes, of.cached.size(), of.stored.size()});
  if (begin < end && !of.unwritten.contains(sector))
    std::memcpy(of.stored.data() + begin, of.cached.data() + begin, end - begin);
}

void simulated_disk::change(name_change change) {
  apply(change, cached_names_);
  not_synced_.push_back(std::move(change));
}

void simulated_disk::apply(const name_change& change, names& to) {
  if (!change.old_name.empty())
    to.erase(change.old_name);
  if (!change.new_name.empty())
    to[change.new_name] = change.file;
}

void simulated_disk::lose_sectors(content& of) {
  if (of.stored.size() != of.cached.size() && random_.chance(500'000))
    of.stored.resize(of.cached.size()); // The new size survived; unwritten parts read as zeros.
  auto surviving = random_.below(of.dirty.size() + 1);
  for (size_t i = 0; i < of.dirty.size(); ++i)
    if (faults_.torn ? random_.chance(500'000) : i < surviving)
      store(of, of.dirty[i]);
}

void simulated_disk::erase() {
  renamed_directories_.clear();
  not_synced_.clear();
  cached_names_.clear();
  stored_names_.clear();
}

simulated_disk::image simulated_disk::copy() const {
  image files;
  for (auto& [path, file] : cached_names_)
    files[path] = file->cached;
  return files;
}

void simulated_disk::put_back(const image& files) {
  erase();
  for (auto& [path, bytes] : files)
    cached_names_[path] =
      std::make_shared<content>(content{bytes, bytes, {}, std::vector<bool>(bytes.size() / sector_bytes + 1)});
  stored_names_ = cached_names_;
}

void simulated_disk::damage(const std::string& path, size_t bit, harm how) {
  auto& file = *cached_names_.at(path);
  auto begin = bit / 8 / disk::block_bytes * disk::block_bytes;
  if (how == harm::flipped_bit)
    file.cached.at(bit / 8) ^= std::byte{1} << bit % 8;
  else
    std::fill_n(&file.cached.at(begin), std::min(disk::block_bytes, file.cached.size() - begin), std::byte{0});
  if (how == harm::unreadable_block)
    file.unreadable.insert(begin / disk::block_bytes);
  file.stored = file.cached;
  was_damaged_ = true;
}

void simulated_disk::remap_bad_blocks() {
  for (auto& [path, file] : cached_names_)
    file->unreadable.clear();
}

void simulated_disk::replace(const std::string& path, std::optional<std::vector<std::byte>> bytes) {
  auto is_in_directory = [directory = fs::path{path}.parent_path()](const fs::path& other) {
    return other.parent_path() == directory;
  };
  std::erase_if(not_synced_, [&](auto& change) { return is_in_directory(change.old_name) || is_in_directory(change.new_name); });
  for (auto* all : {&cached_names_, &stored_names_})
    std::erase_if(*all, [&](auto& entry) { return is_in_directory(entry.first); });
  if (bytes)
    cached_names_[path] = stored_names_[path] =
      std::make_shared<content>(content{*bytes, *bytes, {}, std::vector<bool>(bytes->size() / sector_bytes + 1)});
  was_damaged_ = true;
}

/// Does nothing if the old name is in use again, because a file system stores the changes of one name in order.
void simulated_disk::undo(const directory_change& change) {
  if (std::ranges::any_of(stored_names_, [&](auto& entry) { return entry.first.starts_with(change.old_prefix); }))
    return;
  for (auto all = stored_names_; auto& [path, file] : all)
    if (path.starts_with(change.new_prefix)) {
      stored_names_[change.old_prefix + path.substr(change.new_prefix.size())] = file;
      stored_names_.erase(path);
    }
}

void simulated_disk::cut_power() {
  auto surviving = random_.below(not_synced_.size() + 1);
  for (size_t i = 0; i < not_synced_.size(); ++i)
    if (faults_.torn ? random_.chance(500'000) : i < surviving)
      apply(not_synced_[i], stored_names_);
  not_synced_.clear();
  for (; !renamed_directories_.empty() && random_.chance(500'000); renamed_directories_.pop_back())
    undo(renamed_directories_.back());
  renamed_directories_.clear();
  for (auto& [path, file] : stored_names_) {
    // Copy the content, so that files that are still open keep their view. The next process reads the stored content.
    auto kept = std::make_shared<content>(*file);
    lose_sectors(*kept);
    kept->cached = kept->stored;
    kept->dirty.clear();
    kept->unstored.clear();
    kept->unwritten.clear();
    kept->is_dirty.assign(kept->cached.size() / sector_bytes + 1, false);
    file = kept;
  }
  cached_names_ = stored_names_;
}

} // namespace synod::simulation
