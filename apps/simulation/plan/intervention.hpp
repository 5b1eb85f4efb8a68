// The actions with which the viewer of the web UI takes a scenario over.
#pragma once

#include <cstdint>
#include <string>

namespace synod::simulation {

/// Takes effect right after an event, which `steps::event_names` names. A drop replaces its event.
struct intervention {
  enum class kind { send, kill, power, start, freeze, resume, cut, repair, slow, fast, drop, wait };

  std::string event;
  kind what = kind::wait;
  uint32_t node = 0;     ///< the index of a host
  uint32_t other = 0;    ///< the other end of a link
  std::string command{}; ///< to send
};

} // namespace synod::simulation
