// Keeps CAF's state out of the threads of a program.
#pragma once

#include <functional>
#include <future>

namespace synod {

/// Runs `work` in a new thread, and waits for it. CAF keeps a reference to an actor system in each thread that has spawned one of
/// its actors, and the system's destructor waits for that reference. Threads of the user must therefore never spawn.
inline void run_in_own_thread(const std::function<void()>& work) {
  std::future<void> done;
  try {
    done = std::async(std::launch::async, work);
  } catch (const std::system_error&) { // There are no further threads. This one must then also destroy the system.
    return work();
  }
  done.get();
}

} // namespace synod
