// Reads a file that may have unreadable blocks.
#pragma once

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/disk_errors.hpp"

#include <algorithm>
#include <set>

namespace synod {

/// A view of a file whose `read` never fails: unreadable blocks read as zeros. Their data may be intact, so the caller must ask
/// `is_readable` before it concludes anything from an invalid content.
class salvaged_file : public disk::file {
public:
  explicit salvaged_file(const disk::file& source) : source_{source} {}

  size_t size() const override { return source_.size(); }
  caf::error write(size_t, std::span<const std::span<const std::byte>>) override {
    return runtime_failure("the file is read-only");
  }
  caf::error sync() override { return runtime_failure("the file is read-only"); }

  caf::error read(size_t offset, std::span<std::byte> into) const override {
    if (is_readable(offset, into.size()) && !source_.read(offset, into))
      return caf::none;
    while (!into.empty()) {
      auto part = into.first(std::min(into.size(), disk::block_bytes - offset % disk::block_bytes));
      if (is_readable(offset, part.size())) // A failing read may take seconds, so it is not repeated.
        if (auto failure = source_.read(offset, part)) {
          unreadable_.insert(offset / disk::block_bytes);
          if (!last_failure_ || is_unreadable(last_failure_))
            last_failure_ = failure;
        }
      if (!is_readable(offset, part.size()))
        std::fill(part.begin(), part.end(), std::byte{0});
      offset += part.size();
      into = into.subspan(part.size());
    }
    return caf::none;
  }

  /// Returns false if reading a block of this range has failed.
  bool is_readable(size_t offset, size_t bytes) const {
    auto block = unreadable_.lower_bound(offset / disk::block_bytes);
    return block == unreadable_.end() || *block * disk::block_bytes >= offset + bytes;
  }
  const std::set<size_t>& unreadable_blocks() const { return unreadable_; }
  /// Returns the error of a failed read. It `is_unreadable` only if all failures were those of the device.
  const caf::error& last_failure() const { return last_failure_; }

private:
  const disk::file& source_;
  mutable std::set<size_t> unreadable_; // numbers of blocks
  mutable caf::error last_failure_;
};

} // namespace synod
