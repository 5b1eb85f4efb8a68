// Names the slot of a command that stops its replica.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace synod {

/// Returns the advice for a command that hangs or crashes. Each restart would perform that command again.
std::string fail_slot_advice(uint64_t slot);

/// Makes a fatal signal within a command write the slot to standard error, before the signal ends the process. Leaves signals
/// alone that already have a handler.
void report_crashing_commands();

/// Gives the present thread a stack for signal handlers, unless it has one. The report then also works after a stack overflow.
class signal_stack {
public:
  signal_stack();
  ~signal_stack();
  signal_stack(const signal_stack&) = delete;
  signal_stack& operator=(const signal_stack&) = delete;

private:
  std::vector<char> bytes_;
};

} // namespace synod
