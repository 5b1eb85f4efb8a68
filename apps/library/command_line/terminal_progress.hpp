// Shows the progress of long operations on a terminal.
#pragma once

#include "synod/actors/role/progress.hpp"

#include <string>

namespace synod {

/// Keeps overwriting one line of standard error. Prints nothing if standard error is not a terminal.
class terminal_progress {
public:
  terminal_progress();
  ~terminal_progress() { clear(); }
  terminal_progress(const terminal_progress&) = delete;
  terminal_progress& operator=(const terminal_progress&) = delete;

  /// Returns a progress callback that prints `label`, such as "reading FILE". The callback must not outlive this object.
  synod::progress of(const std::string& label);
  void show(const std::string& text);
  /// Erases the line. Call it before printing anything else.
  void clear();

private:
  bool on_;
  bool shown_ = false;
};

} // namespace synod
