#include "synod/apps/library/typed_client.hpp"

#include "synod/messages/reserved_commands.hpp"

namespace synod {

namespace {

reply_value plain_reply(const reply_value& reply) {
  return encoding::unpacked(unless_error(reply), false);
}

} // namespace

future<reply_value> basic_client::call_words(std::vector<std::string> words, const call_options& options) const {
  return {submit(mode::write, std::move(words), options), plain_reply};
}

future<reply_value> basic_client::query_words(std::vector<std::string> words, const call_options& options) const {
  return {submit(mode::read, std::move(words), options), plain_reply};
}

std::shared_ptr<call_state> basic_client::submit(mode how, std::vector<std::string> words, const call_options& options) const {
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
                           .fence = options.fence ? options.fence->weak_from_this().lock() : nullptr});
}

void basic_client::throw_undecodable(const decode_error& why) {
  throw outcome_unknown{std::string{"the command was performed, but its result cannot be decoded: "} + why.what()};
}

} // namespace synod
