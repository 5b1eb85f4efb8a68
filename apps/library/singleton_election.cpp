#include "synod/apps/library/singleton_election.hpp"

#include "synod/messages/reserved_commands.hpp"

namespace synod {

singleton_election::singleton_election(options opts, std::function<time()> clock)
  : options_{std::move(opts)}, clock_{std::move(clock)} {
  if (options_.name.empty() || options_.name.size() > reserved::max_singleton_name_bytes)
    throw std::invalid_argument{"a singleton needs a name of 1 to 64 bytes, found '" + options_.name + "'"};
  if (options_.ttl < min_ttl || options_.ttl > max_ttl)
    throw std::invalid_argument{"the ttl of a singleton must be from 100 ms to 1 h, found " + std::to_string(options_.ttl.count())
                                + " ms"};
  constexpr int64_t million = 1'000'000;
  // The last tenth is for the work to notice the end.
  held_for_ = std::chrono::microseconds{options_.ttl} * 9 / 10 * (million - options_.drift_per_million)
              / (million + options_.drift_per_million);
}

call_request singleton_election::write(std::string_view command, std::initializer_list<int64_t> numbers) const {
  call_request request{call_request::kind::write, {std::string{command}, options_.name}, no_timeout};
  for (auto number : numbers)
    request.words.push_back(std::to_string(number));
  return request;
}

std::optional<call_request> singleton_election::next_call(int64_t wall_clock_ms) {
  auto now = clock_();
  auto* holder = std::get_if<holding>(&state_);
  auto may_hold = options_.may_hold();
  if (holder && !may_hold)
    holder->held->end();
  if (in_flight_ || now < next_call_at_ || has_stopped() || (holder && !holder->held->is_held()))
    return std::nullopt;
  call_request request{call_request::kind::read, {std::string{reserved::holder}, options_.name}, no_timeout};
  if (holder) {
    request = write(reserved::renew, {holder->held->fencing_token()});
  } else if (auto* ending = std::get_if<releasing>(&state_)) {
    request = write(reserved::release, {ending->token});
  } else if (!may_hold) {
    state_ = watching{}; // A later acquisition needs a fresh reading.
    return std::nullopt;
  } else if (auto seen = std::get<watching>(state_); seen.may_acquire) {
    auto token = std::max(seen.token + 1, wall_clock_ms);
    request = write(reserved::acquire, {seen.token, seen.renewals, token, options_.ttl.count()});
    state_ = acquiring{token};
  }
  in_flight_ = state_.index();
  sent_at_ = now;
  return request;
}

std::optional<std::string> singleton_election::on_outcome(call_state& call) {
  if (std::exchange(in_flight_, std::nullopt) != state_.index())
    return std::nullopt; // The work has finished during a renewal.
  try {
    on_reply(unless_error(call.get()));
    last_error_.clear();
    return std::nullopt;
  } catch (const error& why) {
    if (!std::holds_alternative<holding>(state_)) // The holder tries again. A token without a renewal expires by itself.
      state_ = watching{};
    next_call_at_ = clock_() + poll_interval();
    auto is_routine = dynamic_cast<const stopped*>(&why) || dynamic_cast<const outcome_unknown*>(&why);
    if (is_routine || std::exchange(last_error_, why.what()) == why.what())
      return std::nullopt;
    return last_error_;
  }
}

void singleton_election::on_reply(const reply_value& reply) {
  auto succeeded = reply.integer == 1;
  auto until = sent_at_ + held_for_;
  if (auto* seen = std::get_if<watching>(&state_)) {
    on_holder(*seen, reply);
  } else if (auto* holder = std::get_if<holding>(&state_)) {
    if (succeeded)
      holder->held->extend(until);
    else
      holder->held->end();
    next_call_at_ = sent_at_ + held_for_ / 4;
  } else if (auto* wanted = std::get_if<acquiring>(&state_); !wanted || !succeeded) {
    state_ = watching{};
    next_call_at_ = clock_() + std::exchange(pause_after_release_, {});
  } else if (auto token = wanted->token; is_stopping_ || clock_() >= until) {
    state_ = releasing{token};
  } else {
    state_ = holding{std::make_shared<tenure>(options_.name, token, until, clock_)};
    next_call_at_ = sent_at_ + held_for_ / 4;
  }
}

void singleton_election::on_holder(watching& seen, const reply_value& reply) {
  if (reply.elements.size() != 3)
    throw decode_error{"the reply does not describe a singleton"};
  auto now = clock_(); // Not the time of the request: the renewal may have been sent after that.
  auto token = reply.elements[0].integer, renewals = reply.elements[1].integer;
  if (token != seen.token || renewals != seen.renewals)
    seen = {token, renewals, now};
  seen.may_acquire = now - seen.since >= std::min(std::chrono::milliseconds{reply.elements[2].integer}, max_ttl);
  next_call_at_ = seen.may_acquire ? now : sent_at_ + poll_interval();
}

std::shared_ptr<tenure> singleton_election::current() const {
  auto* holder = std::get_if<holding>(&state_);
  return holder ? holder->held : nullptr;
}

void singleton_election::on_finished() {
  auto held = current();
  if (!held)
    return;
  pause_after_release_ = held->is_held() ? time{options_.ttl} : time{}; // Work that fails here may succeed on another node.
  held->end();
  state_ = releasing{held->fencing_token()};
  next_call_at_ = {};
}

void singleton_election::stop() {
  is_stopping_ = true;
  if (auto held = current())
    held->end();
}

} // namespace synod
