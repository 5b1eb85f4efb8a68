// Buffered reading of a record file.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/records/record.hpp"

#include <optional>
#include <vector>

namespace synod {

/// Reads records through a sliding buffer. The buffer holds 1 MiB, or one record if that is larger.
class record_window {
public:
  /// `file` must outlive this object.
  record_window(const disk::file& file, log_token token) : file_{file}, token_{token} {}

  /// Sets the token for checking subsequent records.
  void set_token(log_token token) { token_ = token; }
  size_t file_bytes() const { return file_.size(); }

  /// Returns at least `min_bytes` starting at `offset`, or fewer at the end of the file. `offset` must be a multiple of 8. The
  /// result is valid until the next call. Blocks.
  caf::expected<std::span<const std::byte>> from(size_t offset, size_t min_bytes);

  /// Returns the record at `offset`, or `nullopt` if it is incomplete or damaged. The content is valid until the next call.
  /// Blocks.
  caf::expected<std::optional<record_view>> record(size_t offset);

private:
  static constexpr auto& buffer_bytes = shrinkable<"files: bytes of the read buffer", 1u << 20, 512>();

  const disk::file& file_;
  log_token token_;
  std::vector<uint64_t> words_;
  size_t begin_ = 0;
  size_t bytes_ = 0;
};

/// Returns the content size that a record header states, without validating the record.
size_t content_bytes(std::span<const std::byte> header);

} // namespace synod
