// How the recorder follows the commands of a viewer or of a scenario.
#include "synod/apps/web_ui/steps/recorder_state.hpp"

#include "synod/apps/web_ui/steps/reply_text.hpp"

namespace synod::steps {

namespace {

constexpr size_t max_command_characters = 80;
constexpr size_t max_reply_characters = 200;

const char* type_of_reply(std::string_view bytes) {
  if (bytes.starts_with('-'))
    return "error";
  return bytes.starts_with('$') && !bytes.starts_with("$-") ? "text" : "other";
}

} // namespace

/// The first element is a text, because a session's number may have more digits than JavaScript keeps.
nlohmann::json recorder::implementation::json_of(const message_contents::range& commands) {
  return {fmt::format("{} {}", commands.first.is_read ? "query" : "session", commands.first.sequence), commands.first.number,
          commands.count};
}

/// A blocking command has several operations, one after the other.
void recorder::implementation::on_operation(std::string_view client_address, const command_id& sent) {
  auto found = watched.find(client_address);
  if (found == watched.end() || std::exchange(found->second.latest, sent) == sent)
    return;
  auto frame = new_frame("submitted");
  frame.update({{"cause", found->second.sent}, {"commands", json::array({json_of({sent, 1})})}});
  add(std::move(frame));
}

void recorder::implementation::end_command(uint64_t sent, const char* reply_type, std::string_view text) {
  std::erase_if(watched, [sent](auto& entry) { return entry.second.sent == sent; });
  if (!is_on)
    return;
  auto frame = new_frame("client receives");
  frame.update({{"cause", sent}, {"reply", reply_type}, {"text", printable(text, max_reply_characters)}});
  add(std::move(frame));
}

uint64_t recorder::on_client_send(const std::string& node, std::string_view command) {
  if (!self_->is_on)
    return 0;
  auto frame = self_->new_frame("client sends");
  frame.update({{"node", node}, {"text", printable(command, max_command_characters)}});
  self_->add(std::move(frame));
  return self_->numbers;
}

void recorder::watch_client(uint64_t sent, std::string address) {
  self_->watched.insert_or_assign(std::move(address), implementation::watched_client{sent});
}

void recorder::on_client_reply(uint64_t sent, std::string_view bytes) {
  auto text = first_reply_as_text(bytes);
  self_->end_command(sent, text ? type_of_reply(bytes) : "other", text.value_or("a long reply"));
}

void recorder::on_missing_reply(uint64_t sent, std::string_view why) {
  self_->end_command(sent, "none", why);
}

void recorder::on_refused_connection(uint64_t sent) {
  self_->end_command(sent, "unsent", "connection refused");
}

} // namespace synod::steps
