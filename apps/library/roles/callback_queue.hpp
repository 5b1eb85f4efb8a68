// Carries work from the steps of the built-in roles to a user's role.
#pragma once

#include "synod/actors/role/hosting/step_observer.hpp"
#include "synod/apps/library/roles/role_lifecycle.hpp"

#include <deque>

namespace synod {

/// Passes items to a callback, in order and as a handler of a role. One message in the role's mailbox serves all waiting
/// items, so the owner can count and limit them. After `max_items_per_step`, the other actors get a turn.
template <class Item>
class callback_queue {
public:
  static constexpr size_t max_items_per_step = 256;

  /// This object must live until the role has stopped.
  callback_queue(role_lifecycle_ptr role, std::function<void(Item&)> callback)
    : role_{std::move(role)}, callback_{std::move(callback)} {}
  callback_queue(const callback_queue&) = delete;

  /// Requires that the role has started.
  void push(Item item) {
    items_.push_back(std::move(item));
    if (items_.size() == 1)
      wake_role();
  }
  size_t size() const { return items_.size(); }

private:
  void wake_role() {
    step_observer::send_from(nullptr, [this] { post_to(role_->self().address(), [this] { run(); }); });
  }

  /// An item stays in the queue during its callback, so that further ones send no second message.
  void run() {
    for (size_t i = 0; i < max_items_per_step && !items_.empty(); ++i) {
      if (!role_->self().has_behavior())
        return;
      callback_(items_.front());
      items_.pop_front();
    }
    if (!items_.empty())
      wake_role();
  }

  role_lifecycle_ptr role_;
  std::function<void(Item&)> callback_;
  std::deque<Item> items_;
};

} // namespace synod
