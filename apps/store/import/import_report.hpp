// The output of `synod-ctl import`.
#pragma once

#include "synod/apps/library/command_line/terminal_progress.hpp"

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

namespace synod::ctl {

/// Escapes all bytes except printable ASCII. A server's texts may contain the escape sequences of terminals.
std::string without_controls(std::string_view text);

/// Prints progress to standard error, and the result to standard output, as text or as one JSON object.
/// Bound: everything that was not copied is printed at once, and only counted here.
class import_report {
public:
  uint64_t expected = 0; ///< keys in the source at the start
  uint64_t copied = 0;
  uint64_t equal = 0;      ///< keys that Synod had already
  uint64_t gone = 0;       ///< keys that were deleted or have expired during the import
  uint64_t not_copied = 0; ///< keys
  uint64_t extra = 0;      ///< keys that only Synod has
  uint64_t deleted = 0;    ///< such keys that were deleted instead

  /// With `allows_unchecked`, `unchecked` only warns.
  import_report(bool json, bool allows_unchecked);

  /// Prints why a key was not copied, and counts it.
  void skip_key(uint32_t database, std::string_view key, const std::string& reason);
  /// Prints why something other than one key was not copied.
  void skip(std::optional<uint32_t> database, const std::string& reason);
  /// Prints what the copy of a key lacks.
  void skip_part(uint32_t database, std::string_view key, const std::string& reason);
  /// Prints a question about the source that has no answer.
  void unchecked(const std::string& question);
  /// Prints a key that only Synod has, and counts it.
  void extra_key(uint32_t database, std::string_view key, const std::string& reason);
  /// Prints such a key that was deleted, to standard error, and counts it.
  void deleted_key(uint32_t database, std::string_view key);
  /// Returns whether something was listed as not copied, not checked or extra.
  bool has_problems() const { return has_skipped_; }
  /// Prints a step of the import to standard error.
  void announce(const std::string& text);
  /// Restarts the progress at 0 keys, which are now called `label`. An empty label hides the progress.
  void start_phase(std::string label);
  /// Updates a terminal every 100 ms. Otherwise prints a line every 5 s.
  void show_progress();
  /// Prints the totals, and the `failure` that has stopped the import unless it is empty. Returns the exit status.
  int finish(const std::string& failure);

private:
  using clock = std::chrono::steady_clock;

  void print(const char* label, std::optional<uint32_t> database, std::optional<std::string> key, const std::string& reason);

  uint64_t handled_keys() const { return copied + equal + gone + not_copied; }

  bool json_;
  bool allows_unchecked_;
  std::string phase_ = "done";
  uint64_t keys_before_phase_ = 0;
  bool has_skipped_ = false;
  terminal_progress terminal_;
  clock::time_point start_ = clock::now();
  clock::time_point next_progress_ = start_;
};

} // namespace synod::ctl
