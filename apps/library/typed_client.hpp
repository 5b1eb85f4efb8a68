// Calls the commands of a state machine.
#pragma once

#include "synod/apps/library/machine.hpp"
#include "synod/apps/library/subscription.hpp"

namespace synod {

/// The options of one call: a timeout, a tenure, or both.
struct call_options {
  call_options() = default;
  /// After `limit`, the call fails with `outcome_unknown`, or with `not_performed` if it is a write that was not sent.
  template <class Rep, class Period>
  call_options(std::chrono::duration<Rep, Period> limit)
    : timeout{std::chrono::ceil<std::chrono::milliseconds>(bounded(limit))} {}
  /// The call fails with `stale_token` if the singleton was released, or has another holder, when the replicas perform it.
  /// The call also ends with the tenure: a write that was sent gets `outcome_unknown`, and any other call `stale_token`.
  call_options(const tenure& holder) : fence{&holder} {}
  call_options(const tenure& holder, std::chrono::milliseconds limit) : timeout{limit}, fence{&holder} {}

  std::optional<std::chrono::milliseconds> timeout; ///< by default that of `client_options`
  const tenure* fence = nullptr;                    ///< used only while the call is submitted
};

/// The part of a `typed_client` that does not depend on the state machine.
class basic_client {
public:
  basic_client(std::shared_ptr<call_backend> backend, std::shared_ptr<const basic_machine> described)
    : backend_{std::move(backend)}, machine_{std::move(described)} {}

  /// Performs a command of any state machine, given as its name and arguments: `call_words({"INCR", "visits"})`.
  future<reply_value> call_words(std::vector<std::string> words, const call_options& options = {}) const;
  /// Like `call_words`, but for a command that only reads. Takes no slot.
  future<reply_value> query_words(std::vector<std::string> words, const call_options& options = {}) const;

  /// Subscribes to the notifications that follow `after`, which is the position of a notification or of a read. `position{}` lies
  /// before the first notification. A position that the replica has not reached makes the subscription wait.
  template <class First, class... More>
  subscription<First, More...> subscribe(const position& after) const {
    return subscription<First, More...>{std::make_shared<subscription_state>(backend_, after)};
  }
  /// Subscribes to all later notifications. Waits for a read, and throws its errors. In the loop's thread it does not wait, and
  /// the first, empty batch marks the start.
  template <class First, class... More>
  subscription<First, More...> subscribe() const {
    return subscription<First, More...>{std::make_shared<subscription_state>(backend_, std::nullopt)};
  }

  /// Runs `run` in a thread of its own whenever this client holds the singleton `name`. Of all clients with that name, at most
  /// one holds it. The function must return when its tenure has ended. If it returns earlier or throws, the singleton is
  /// released, and is started again on some node. An exception is logged.
  ///
  /// Throws `std::invalid_argument` for a name above 64 bytes or a ttl outside its range. For a role, see `role_of`.
  template <class Function>
  running_singleton singleton(std::string name, singleton_options options, Function run) const {
    constexpr bool accepts_tenure = std::is_invocable_v<Function&, tenure&>;
    static_assert(accepts_tenure, "The function of a singleton must accept a synod::tenure&.");
    call_backend::singleton_function copyable;
    if constexpr (accepts_tenure)
      copyable = [shared = std::make_shared<Function>(std::move(run))](tenure& held) { (*shared)(held); };
    return backend_->start_singleton(backend_, std::move(name), options, std::move(copyable));
  }

protected:
  /// \cond
  enum class mode { write, read, positioned_read };
  std::shared_ptr<call_state> submit(mode how, std::vector<std::string> words, const call_options& options,
                                     const position& after = {}) const;
  /// The reply has the form of a positioned read.
  std::shared_ptr<call_state> with_position(const std::shared_ptr<call_state>& write, const call_options& options) const;
  [[noreturn]] static void throw_undecodable(const decode_error& why);

  std::shared_ptr<call_backend> backend_;
  std::shared_ptr<const basic_machine> machine_; // null without types
  /// \endcond
};

/// A client of a `machine<State>`, or of any state machine if `State` is `void`. Get one from `node::client`, `connect` or
/// `role::client`. Copies share one session, and any thread may use them. A client may outlive its node; its calls then fail with
/// `stopped`.
///
/// Each call is performed at most once. The client tries one replica after another until it has the result, so an election or a
/// lost node causes only a delay. Calls that wait together travel in one message. Writes are performed in the order of their
/// calls. A read sees every write that has returned, but may overtake one that has not.
///
/// Bounds: see `client_options`.
template <class State = void>
class typed_client : public basic_client {
public:
  using basic_client::basic_client;

  /// Sends a command. The future has the result of `apply` or `query`, or one of `not_performed`, `outcome_unknown` and
  /// `command_error`. Throws `std::logic_error` if the machine has not registered the command.
  template <class Command>
  future<result_of<State, Command>> call(const Command& command, const call_options& options = {}) const {
    auto how = internal::applies<State, Command> ? mode::write : mode::read;
    return {submit(how, words_of(command), options), &decode<result_of<State, Command>>};
  }

  /// Sends a read, and also returns the position of the state that has answered it. A subscription from there has exactly the
  /// later changes.
  template <class Command>
  future<positioned<result_of<State, Command>>> read_with_position(const Command& command,
                                                                   const call_options& options = {}) const {
    static_assert(!internal::applies<State, Command>, "Only a command with a function query() has a position.");
    return {submit(mode::positioned_read, words_of(command), options), &decode_positioned<result_of<State, Command>>};
  }

  /// Sends a write, and also returns a position from which on every state has its effect, for `node::read_local`. Later writes
  /// may precede that position. Takes a read longer than `call`. If only that read fails, the future has `outcome_unknown`.
  template <class Command>
  future<positioned<result_of<State, Command>>> write_with_position(const Command& command,
                                                                    const call_options& options = {}) const {
    static_assert(internal::applies<State, Command>, "Use read_with_position() for a command with a function query().");
    return {with_position(submit(mode::write, words_of(command), options), options),
            &decode_positioned<result_of<State, Command>>};
  }

protected:
  /// \cond
  template <class Command>
  std::vector<std::string> words_of(const Command& command) const {
    if constexpr (internal::check_command<State, Command>())
      return machine_->words_of(command);
    else
      return {};
  }

  template <class Result>
  static Result decode(const reply_value& reply) try {
    if constexpr (std::is_void_v<Result>)
      unless_error(reply);
    else if constexpr (encoding::internal::check_type<Result>())
      return encoding::from_reply<Result>(unless_error(reply));
    else
      std::terminate(); // The program does not compile.
  } catch (const decode_error& why) {
    throw_undecodable(why);
  }

  template <class Result>
  static positioned<Result> decode_positioned(const reply_value& reply) {
    auto& parts = unless_error(reply).elements;
    auto at = parse_position(parts.at(0).text).value();
    if constexpr (std::is_void_v<Result>) {
      decode<void>(parts.at(1));
      return {at};
    } else {
      return {decode<Result>(parts.at(1)), at};
    }
  }
  /// \endcond
};

} // namespace synod
