#include "synod/actors/node/members/change_requests.hpp"

#include "synod/actors/node/members/change.hpp"

namespace synod {

change_requests::step change_requests::on_poll(const message<schema::Change>& requested, const change_context& node) {
  auto advance = [&node](pending_change& pending) {
    auto to_send = pending.advance(node);
    return step{pending.state(), std::move(to_send), pending.requested().isMoveLeader() ? "leader" : "replica"};
  };
  // A decided change blocks no other one, because its next poll resumes it by the number of its configuration.
  auto is_busy = is_awaited(node.now) && !current_->is_decided(node.members);
  auto has_same_token = current_ && current_->requested().getToken() == requested->getToken();
  if (!is_busy && !has_same_token)
    current_.emplace(requested, node.now);
  if (!is_busy || has_same_token || is_same_change(current_->requested(), *requested)) {
    polled_at_ = node.now;
    return advance(*current_);
  }
  if (auto decided = as_decided(node.members.all(), *requested, requested->getConfiguration())) {
    pending_change resumed{requested, node.now, decided};
    return advance(resumed);
  }
  std::string progress_text = current_->state()->getText().cStr();
  builder<schema::ChangeState> refusal;
  refusal->setOutcome(pending_change::outcome::REFUSED);
  refusal->setText("another change is in progress on this node" + (progress_text.empty() ? "" : ": " + progress_text));
  return {refusal.finish()};
}

bool change_requests::is_awaited(pending_change::time_point now) const {
  return current_ && !current_->requested().isMoveLeader() && current_->is_waiting() && now - polled_at_ < poll_timeout;
}

} // namespace synod
