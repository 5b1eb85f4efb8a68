#include "synod/actors/simulation/world/simulated_disk.hpp"

#include "synod/messages/roles.hpp"

#include <caf/sec.hpp>

#include <algorithm>
#include <cstring>
#include <set>

namespace synod::simulation {

namespace fs = std::filesystem;

namespace {

caf::error io_error(const fs::path& path, const char* what) {
  return caf::make_error(caf::sec::runtime_error, path.string() + ": " + what);
}

caf::error full(const fs::path& path, const char* what) {
  return disk_full_error(path.string() + ": " + what + ": No space left on device (simulated)");
}

} // namespace

class plugged_file : public disk::file {
public:
  plugged_file(platter& on, std::shared_ptr<platter::plug_state> plug, platter::content_ptr content, fs::path path)
    : platter_{on}, plug_{std::move(plug)}, content_{std::move(content)}, path_{std::move(path)} {}

  size_t size() const override { return content_->cached.size(); }

  caf::error write(size_t offset, std::span<const std::span<const std::byte>> parts) override {
    if (!plug_->on)
      return caf::none;
    auto unplugged = !plug_->count_operation();
    auto fails = !unplugged && platter_.fails();
    for (auto& each : parts) {
      auto end = offset + each.size();
      if (auto grows = end - std::min(end, content_->cached.size()); grows > platter_.free_bytes()) {
        platter_.write(*content_, offset, each.first(each.size() - std::min<size_t>(each.size(), grows - platter_.free_bytes())));
        return full(path_, "cannot write");
      }
      if ((fails || unplugged) && platter_.random_.chance(500'000))
        break; // A partial write.
      platter_.write(*content_, offset, each);
      offset += each.size();
    }
    return fails ? io_error(path_, "cannot write: Input/output error (simulated)") : caf::error{};
  }

  caf::error sync() override {
    if (!plug_->count_operation())
      return caf::none;
    if (platter_.on_sync)
      platter_.on_sync();
    auto fails = platter_.fails();
    auto& x = *content_;
    if (!fails)
      x.stored.resize(x.cached.size());
    for (auto sector : x.dirty) {
      if (!fails || platter_.random_.chance(500'000))
        platter_.store(x, sector);
      x.is_dirty[sector] = false;
    }
    x.dirty.clear();
    return fails ? io_error(path_, "cannot sync: Input/output error (simulated)") : caf::error{};
  }

  caf::error read(size_t offset, std::span<std::byte> into) const override {
    if (offset + into.size() > content_->cached.size())
      return io_error(path_, "cannot read beyond the end of the file");
    if (!into.empty())
      std::memcpy(into.data(), content_->cached.data() + offset, into.size());
    return caf::none;
  }

private:
  platter& platter_;
  std::shared_ptr<platter::plug_state> plug_;
  platter::content_ptr content_;
  fs::path path_;
};

/// A file opened for appending. Each write zeroes the rest of its last block.
class records_file : public plugged_file {
public:
  using plugged_file::plugged_file;

  caf::error write(size_t offset, std::span<const std::span<const std::byte>> parts) override {
    auto end = offset;
    for (auto& each : parts)
      end += each.size();
    auto block_end = std::min((end + disk::block_bytes - 1) / disk::block_bytes * disk::block_bytes, size());
    const std::vector<std::byte> zeros(block_end - std::min(end, block_end));
    std::vector<std::span<const std::byte>> all{parts.begin(), parts.end()};
    all.emplace_back(zeros);
    return plugged_file::write(offset, all);
  }
};

class plugged_disk : public disk {
public:
  plugged_disk(platter& on, std::shared_ptr<platter::plug_state> plug, platter::submit_function on_submit)
    : platter_{on}, plug_{std::move(plug)}, on_submit_{std::move(on_submit)} {}

  caf::expected<std::vector<std::string>> list(const fs::path& directory) override {
    // Lists files and subdirectories. Empty directories are not visible.
    std::set<std::string> found;
    auto inside = directory.string() + "/";
    for (auto& [path, content] : platter_.cached_names_)
      if (path.starts_with(inside))
        found.insert(path.substr(inside.size(), path.find('/', inside.size()) - inside.size()));
    return std::vector<std::string>{found.begin(), found.end()};
  }

  caf::error make_directory(const fs::path& directory) override { return sync_directory(directory); }

  caf::expected<std::unique_ptr<file>> open(const fs::path& path) override {
    auto found = platter_.cached_names_.find(path.string());
    if (found == platter_.cached_names_.end())
      return io_error(path, "cannot open: No such file (simulated)");
    return file_of(found->second, path);
  }

  caf::expected<std::unique_ptr<file>> open_to_append(const fs::path& path) override {
    auto found = platter_.cached_names_.find(path.string());
    if (found == platter_.cached_names_.end())
      return io_error(path, "cannot open: No such file (simulated)");
    return std::unique_ptr<file>{new records_file{platter_, plug_, found->second, path}};
  }

  caf::expected<std::unique_ptr<file>> create(const fs::path& path) override {
    auto made = std::make_shared<platter::content>();
    if (!plug_->count_operation())
      return file_of(made, path);
    if (platter_.fails())
      return io_error(path, "cannot create: Input/output error (simulated)");
    if (platter_.free_bytes() == 0)
      return full(path, "cannot create");
    platter_.change({{}, path.string(), made});
    return file_of(made, path);
  }

  caf::error rename(const fs::path& from, const fs::path& to) override {
    if (!plug_->count_operation())
      return caf::none;
    auto found = platter_.cached_names_.find(from.string());
    if (found == platter_.cached_names_.end())
      return io_error(from, "cannot rename: No such file (simulated)");
    if (platter_.fails())
      return io_error(from, "cannot rename: Input/output error (simulated)");
    platter_.change({from.string(), to.string(), found->second});
    return caf::none;
  }

  caf::error remove(const fs::path& path) override {
    if (plug_->count_operation())
      platter_.change({path.string(), {}, nullptr});
    return caf::none;
  }

  caf::error sync_directory(const fs::path& directory) override {
    if (!plug_->count_operation())
      return caf::none;
    if (platter_.fails())
      return io_error(directory, "cannot sync: Input/output error (simulated)");
    std::erase_if(platter_.not_synced_, [&](auto& x) {
      auto is_here = fs::path{x.new_name.empty() ? x.old_name : x.new_name}.parent_path() == directory;
      if (is_here)
        platter::apply(x, platter_.stored_names_);
      return is_here;
    });
    return caf::none;
  }

  caf::expected<uint64_t> free_bytes(const fs::path&) override { return platter_.free_bytes(); }

  void submit(lane where, std::function<caf::error()> work, completion done) override {
    if (!plug_->on)
      return;
    if (on_submit_)
      return on_submit_(where, std::move(work), std::move(done));
    done.notify(work());
  }

private:
  std::unique_ptr<file> file_of(platter::content_ptr content, const fs::path& path) {
    return std::make_unique<plugged_file>(platter_, plug_, std::move(content), path);
  }

  platter& platter_;
  std::shared_ptr<platter::plug_state> plug_;
  platter::submit_function on_submit_;
};

std::unique_ptr<disk> platter::plug(submit_function on_submit) {
  unplug();
  plug_ = std::make_shared<plug_state>();
  return std::make_unique<plugged_disk>(*this, plug_, std::move(on_submit));
}

void platter::unplug() {
  if (plug_)
    plug_->on = false;
}

void platter::unplug_after(uint64_t operations) {
  if (plug_)
    plug_->operations_left = operations;
}

void platter::fill(std::optional<uint64_t> left_bytes) {
  size_bytes_ = left_bytes ? std::optional{used_bytes() + *left_bytes} : std::nullopt;
}

/// Returns the total size of all files that have a name, including unsynced growth.
uint64_t platter::used_bytes() const {
  uint64_t used = 0;
  for (auto& [path, x] : cached_names_)
    used += x->cached.size();
  return used;
}

uint64_t platter::free_bytes() const {
  return size_bytes_ ? *size_bytes_ - std::min(*size_bytes_, used_bytes()) : unlimited_bytes;
}

void platter::write(content& to, size_t offset, std::span<const std::byte> bytes) {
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
    }
}

/// Copies one sector from the cache to the stored content, up to the stored file size.
void platter::store(content& of, size_t sector) {
  auto begin = sector * sector_bytes;
  auto end = std::min({begin + sector_bytes, of.cached.size(), of.stored.size()});
  if (begin < end)
    std::memcpy(of.stored.data() + begin, of.cached.data() + begin, end - begin);
}

void platter::change(name_change x) {
  apply(x, cached_names_);
  not_synced_.push_back(std::move(x));
}

void platter::apply(const name_change& x, names& to) {
  if (!x.old_name.empty())
    to.erase(x.old_name);
  if (!x.new_name.empty())
    to[x.new_name] = x.file;
}

void platter::lose_sectors(content& of) {
  if (of.stored.size() != of.cached.size() && random_.chance(500'000))
    of.stored.resize(of.cached.size()); // The new size survived; unwritten parts read as zeros.
  auto surviving = random_.below(of.dirty.size() + 1);
  for (size_t i = 0; i < of.dirty.size(); ++i)
    if (faults_.torn ? random_.chance(500'000) : i < surviving)
      store(of, of.dirty[i]);
}

void platter::erase() {
  not_synced_.clear();
  cached_names_.clear();
  stored_names_.clear();
}

void platter::cut_power() {
  auto surviving = random_.below(not_synced_.size() + 1);
  for (size_t i = 0; i < not_synced_.size(); ++i)
    if (faults_.torn ? random_.chance(500'000) : i < surviving)
      apply(not_synced_[i], stored_names_);
  not_synced_.clear();
  for (auto& [path, x] : stored_names_) {
    // Copy the content, so that files that are still open keep their view. The next process reads the stored content.
    auto kept = std::make_shared<content>(*x);
    lose_sectors(*kept);
    kept->cached = kept->stored;
    kept->dirty.clear();
    kept->is_dirty.assign(kept->cached.size() / sector_bytes + 1, false);
    x = kept;
  }
  cached_names_ = stored_names_;
}

} // namespace synod::simulation
