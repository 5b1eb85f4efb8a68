#include "synod/actors/node/health/leader_preference.hpp"

namespace synod {

bool leader_preference::on_round(const round& seen, time_point now) {
  if (seen.leader == leading::other_node && has_led_)
    pause_started_ = now;
  if (seen.leader != leading::no_node)
    has_led_ = seen.leader == leading::this_node;
  if (seen.has_contacts)
    contact_at_ = now;
  // A busy peer may miss a round. Such a gap causes no takeover.
  auto has_contacts = contact_at_ && now - *contact_at_ < times_.min_timeout;
  auto is_wanted = seen.leader == leading::other_node && seen.is_preferred;
  why_not_ = delay::none;
  if (is_wanted && !seen.is_fit)
    why_not_ = delay::unfit;
  else if (is_wanted && !has_contacts)
    why_not_ = delay::no_contact;
  if (!is_wanted || why_not_ != delay::none) {
    steady_since_.reset();
    return false;
  }
  steady_since_ = steady_since_.value_or(now);
  if (pause_started_ && now - *pause_started_ < timing::preference_pause)
    why_not_ = delay::pause;
  else if (now - *steady_since_ < times_.steady_contact())
    why_not_ = delay::short_contact;
  if (why_not_ != delay::none)
    return false;
  pause_started_ = now;
  return true;
}

const char* to_string(leader_preference::delay reason) {
  static_assert(timing::preference_pause == std::chrono::minutes{10});
  constexpr const char* texts[]{
    "", "is not ready for writes, lags, or has crashed repeatedly", "lacks contact with a member",
    "waits 10 minutes after losing or seeking the leadership; an operator's leadership transfer does not wait",
    "takes over after some seconds of steady contact"};
  return texts[static_cast<size_t>(reason)];
}

} // namespace synod
