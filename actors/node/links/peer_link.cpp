#include "synod/actors/node/links/peer_link.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"

namespace synod {

bool peer_link::has_attempt() const {
  return connection() ? connection()->has_attempt : std::holds_alternative<connecting>(state_);
}

bool peer_link::start_attempt() {
  if (!connector || !std::holds_alternative<down>(state_))
    return false;
  state_ = connecting{};
  return true;
}

void peer_link::end_attempt() {
  if (auto* established = std::get_if<up>(&state_))
    established->has_attempt = false;
  else
    state_ = down{};
}

void peer_link::set_up(up established) {
  failure.clear();
  check_invariant(!connection(), "links", "node {} has a second connection", name);
  established.has_attempt = has_attempt();
  trusted_start = established.start;
  state_ = std::move(established);
  found_instead = 0;
  retry.reset();
  refused.reset();
  is_absence_logged = false;
}

peer_link::up peer_link::set_down(time_point now) {
  check_invariant(connection() != nullptr, "links", "the connection to node {} is closed twice", name);
  auto ended = std::move(std::get<up>(state_));
  if (ended.has_attempt)
    state_ = connecting{};
  else
    state_ = down{};
  has_caught_up = false;
  absent_since = now;
  return ended;
}

} // namespace synod
