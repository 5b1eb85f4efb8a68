#include "synod/apps/library/typed_client.hpp"

#include "synod/messages/reserved_commands.hpp"

namespace synod {

namespace {

reply_value plain_reply(const reply_value& reply) {
  if (reply.shape == reply_value::meaning::refusal)
    throw command_error{reply.elements.at(0).text};
  return encoding::unpacked(unless_error(reply), false);
}

/// The call that a write and a read complete together. A role that stops drops their callbacks, and so must drop those of this
/// call.
struct combined_call {
  ~combined_call() {
    if (state->is_ready())
      return;
    state->drop_callback();
    state->fail(std::make_exception_ptr(outcome_unknown{"the client has stopped"}));
  }

  std::shared_ptr<call_state> state = std::make_shared<call_state>();
};

} // namespace

future<reply_value> basic_client::call_words(std::vector<std::string> words, const call_options& options) const {
  return {submit(mode::write, std::move(words), options), plain_reply};
}

future<reply_value> basic_client::query_words(std::vector<std::string> words, const call_options& options) const {
  return {submit(mode::read, std::move(words), options), plain_reply};
}

std::shared_ptr<call_state> basic_client::submit(mode how, std::vector<std::string> words, const call_options& options,
                                                 const position& after) const {
  if (words.empty()) { // The words may come from a client, so an exception would let that client stop a role.
    auto refused = std::make_shared<call_state>();
    refused->fail(std::make_exception_ptr(not_performed{"a command needs a name"}));
    return refused;
  }
  if (auto* fence = options.fence)
    words.insert(words.begin(), {std::string{reserved::fenced}, fence->name(), std::to_string(fence->fencing_token())});
  if (how == mode::positioned_read)
    words.emplace(words.begin(), reserved::at);
  auto what = how == mode::write ? call_request::kind::write : call_request::kind::read;
  return backend_->submit({.what = what,
                           .words = std::move(words),
                           .timeout = options.timeout,
                           .after = after,
                           .fence = options.fence ? options.fence->weak_from_this().lock() : nullptr});
}

// A linearizable read after the reply sees the write. The log therefore needs no new kind of command.
std::shared_ptr<call_state> basic_client::with_position(const std::shared_ptr<call_state>& write,
                                                        const call_options& options) const {
  auto both = std::make_shared<combined_call>();
  both->state->continue_after(*write);
  write->then([both, write, backend = backend_, timeout = options.timeout] {
    try {
      unless_error(write->get());
    } catch (const error&) {
      return both->state->fail(std::current_exception());
    }
    auto read = backend->submit(
      {call_request::kind::read, {std::string{reserved::at}}, write->time_left().or_else([&] { return timeout; })});
    read->then([both, write, read] {
      try {
        auto reply = unless_error(read->get());
        reply.elements.at(1) = write->get();
        both->state->succeed(std::move(reply));
      } catch (const error& why) {
        both->state->fail(std::make_exception_ptr(
          outcome_unknown{std::string{"the command was performed, but its position is unknown: "} + why.what()}));
      }
    });
  });
  return both->state;
}

void basic_client::throw_undecodable(const decode_error& why) {
  throw outcome_unknown{std::string{"the command was performed, but its result cannot be decoded: "} + why.what()};
}

} // namespace synod
