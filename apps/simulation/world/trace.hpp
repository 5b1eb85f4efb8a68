// The trace of a run, in the paper's terms.
#pragma once

#include "synod/actors/role/descriptions/message_description.hpp"
#include "synod/apps/simulation/plan/random_stream.hpp"
#include "synod/apps/web_ui/steps/recorder.hpp"
#include "synod/messages/batch.hpp"
#include "synod/messages/roles.hpp"

#include <spdlog/fmt/fmt.h>

#include <cstdio>
#include <deque>
#include <string>

namespace synod::simulation {

struct tracing {
  bool on = false;
  std::FILE* file = nullptr;           ///< may be null: only the last lines are kept
  steps::recorder* recorder = nullptr; ///< may be null; must outlive the run
};

/// Writes the recorded steps, the log lines and the facts of the checks to a file, one in each line. Keeps the last `kept_lines`
/// in memory. Formats nothing while tracing is off.
class trace {
public:
  static constexpr size_t kept_lines = 60;

  /// Turns tracing on. If `file` is null, only the last lines are kept.
  void start(std::FILE* file) {
    on_ = true;
    file_ = file;
  }
  void stop() { on_ = false; }
  bool on() const { return on_; }

  template <class... Ts>
  void record(duration now, fmt::format_string<Ts...> text, Ts&&... values) {
    if (on_)
      write(now, fmt::format(text, std::forward<Ts>(values)...));
  }

  /// Like `record`, for what a viewer of the recording should see too. `kind` is "fault", "operator", "script",
  /// "narration", "failure" or "end".
  template <class... Ts>
  void note(const char* kind, duration now, fmt::format_string<Ts...> text, Ts&&... values) {
    if (!on_ && !recorder)
      return;
    auto line = fmt::format(text, std::forward<Ts>(values)...);
    if (recorder)
      recorder->note(kind, line);
    record(now, "{}", line);
  }

  steps::recorder* recorder = nullptr; ///< null if the run is not recorded

  const std::deque<std::string>& last() const { return last_; }

private:
  void write(duration now, std::string text);

  bool on_ = false;
  std::FILE* file_ = nullptr;
  std::deque<std::string> last_;
};

using synod::describe; // The overload for operations of clients would hide these.

} // namespace synod::simulation
