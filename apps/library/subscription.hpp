// Receives the notifications of a state machine.
#pragma once

#include "synod/apps/library/call_backend.hpp"

#include <iterator>

namespace synod {

/// A notification or the result of a call, with its position.
template <class Value>
struct positioned {
  Value value;
  synod::position position;
};
/// The same for a write without a result.
template <>
struct positioned<void> {
  synod::position position;
};

/// \cond
/// The part of a `subscription` that does not depend on its types. Thread-safe.
class subscription_state {
public:
  subscription_state(std::shared_ptr<call_backend> backend, std::optional<position> after);

  /// Returns the same call until `consume` has succeeded with its reply.
  std::shared_ptr<call_state> next();
  /// Calls `use` with each notification in the reply of `call`: its position, its name, and a reader for its value.
  void consume(const call_state* call, const reply_value& reply,
               const std::function<void(const position&, std::string_view, encoding::reader&)>& use);
  void close();

private:
  enum class phase {
    locating,  // reads the cluster's position, to start there
    starting,  // the first Subscribe
    verifying, // reads the cluster's position, because the subscriber is ahead of the replica
    running,
  };

  void advance(const reply_value& reply);

  std::shared_ptr<call_backend> backend_;
  std::mutex mutex_;
  phase phase_;
  position after_;
  std::shared_ptr<call_state> pending_;
};
/// \endcond

/// The notifications of the given types, in order and without gaps. Notifications of other types are skipped. With several types,
/// each value is a `std::variant`. The subscription changes to another replica if its own is lost.
///
/// A subscriber asks for each batch, so a slow one never slows a replica. It gets `truncated` if it falls behind by more than the
/// kept notifications, or 16 MiB if that is more. An error ends the subscription. Copies share one subscription, which one thread
/// at a time may read.
///
///     for (auto& batch : client.subscribe<changed>(stored_position))
///       for (auto& [change, position] : batch)
///         store(change, position);
template <class First, class... More>
class subscription {
public:
  using value_type = std::conditional_t<sizeof...(More) == 0, First, std::variant<First, More...>>;
  using batch = std::vector<positioned<value_type>>;

  explicit subscription(std::shared_ptr<subscription_state> state) : state_{std::move(state)} {}

  /// Returns the next batch. The batch may be empty: an idle cluster sends one each second. Until `get` has returned a batch,
  /// this function returns the same one again. Errors: `truncated`, `unknown_position`, `stopped`, `decode_error`, and
  /// `not_performed` if the replica has too many subscribers.
  future<batch> next() const {
    auto call = state_->next();
    return {call, [state = state_, identity = call.get()](const reply_value& reply) {
              batch all;
              state->consume(identity, reply, [&](auto& at, std::string_view name, encoding::reader& from) {
                add<First>(all, at, name, from);
                (add<More>(all, at, name, from), ...);
              });
              return all;
            }};
  }

  /// Ends an iteration, also in another thread. `next` then fails with `stopped`.
  void close() const { state_->close(); }

  /// Waits for each batch that is not empty. The iteration ends after `close`, or when the node stops. In the function of a
  /// singleton, it also ends with the tenure. Other errors are thrown.
  class iterator {
  public:
    explicit iterator(const subscription& of) : of_{of} { ++*this; }

    batch& operator*() { return current_; }
    bool operator==(std::default_sentinel_t) const { return current_.empty(); }
    iterator& operator++() {
      try {
        for (current_.clear(); current_.empty() && !has_tenure_ended();)
          if (auto coming = of_.next(); coming.wait_for(tenure_poll_interval) == wait_status::ready)
            current_ = coming.get();
      } catch (const stopped&) { // The empty batch marks the end.
      }
      return *this;
    }

  private:
    const subscription& of_;
    batch current_;
  };
  iterator begin() const { return iterator{*this}; }
  std::default_sentinel_t end() const { return {}; }

private:
  template <class Notification>
  static void add(batch& to, const position& at, std::string_view name, encoding::reader& from) {
    if constexpr (encoding::internal::check_type<Notification>())
      if (name == encoding::notification_name<Notification>())
        to.push_back({encoding::decode<Notification>(from), at});
  }

  std::shared_ptr<subscription_state> state_;
};

} // namespace synod
