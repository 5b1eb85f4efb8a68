#include "synod/apps/library/subscription.hpp"

#include "synod/actors/role/running/loop_activity.hpp"
#include "synod/messages/reserved_commands.hpp"

namespace synod {

namespace {

position position_in(const reply_value& reply) {
  auto found = unless_error(reply).elements.empty() ? std::nullopt : parse_position(reply.elements.front().text);
  if (!found)
    throw decode_error{"the reply has no position"};
  return *found;
}

} // namespace

subscription_state::subscription_state(std::shared_ptr<call_backend> backend, std::optional<position> after)
  : backend_{std::move(backend)}, phase_{after ? phase::starting : phase::locating}, after_{after.value_or(position{})} {
  if (after || loop_activity::current) {
    next();
    return;
  }
  // Otherwise the caller's next write could be performed before the start.
  after_ = position_in(backend_->submit({call_request::kind::read, {std::string{reserved::at}}})->get());
  phase_ = phase::running;
}

std::shared_ptr<call_state> subscription_state::next() {
  std::lock_guard guard{mutex_};
  if (pending_)
    return pending_;
  if (phase_ == phase::locating || phase_ == phase::verifying)
    return pending_ = backend_->submit({call_request::kind::read, {std::string{reserved::at}}, no_timeout});
  return pending_ = backend_->submit({call_request::kind::subscribe, {}, no_timeout, after_, phase_ == phase::running});
}

void subscription_state::consume(const call_state* call, const reply_value& reply,
                                 const std::function<void(const position&, std::string_view, encoding::reader&)>& use) {
  for (std::string_view packed = unless_error(reply).text; auto next = packed_notification::take_from(packed);) {
    encoding::reader from{next->content};
    from.is_tagged = true;
    auto name = from.text();
    try {
      use(next->at, name, from);
    } catch (const decode_error& why) {
      throw decode_error{"cannot decode the notification " + std::string{name} + " at " + to_string(next->at) + ": "
                         + why.what()};
    }
  }
  std::lock_guard guard{mutex_};
  if (call != pending_.get())
    return;
  advance(reply);
  pending_ = nullptr;
}

void subscription_state::advance(const reply_value& reply) {
  auto reported = position_in(reply);
  // The read is linearizable, so no replica has ever reached a later position.
  if (phase_ == phase::verifying && reported < after_)
    throw unknown_position{"this cluster has not reached position " + to_string(after_)
                           + "; it may have been restored from a backup"};
  if (phase_ != phase::verifying)
    after_ = reported;
  phase_ = reply.integer == 1 && after_.checksum != 0 ? phase::verifying : phase::running;
}

void subscription_state::close() {
  auto why = std::make_exception_ptr(stopped{"the subscription is closed"});
  auto failed = std::make_shared<call_state>();
  failed->fail(why);
  std::unique_lock guard{mutex_};
  auto waiting = std::exchange(pending_, failed);
  guard.unlock();
  if (waiting)
    waiting->fail(why);
}

} // namespace synod
