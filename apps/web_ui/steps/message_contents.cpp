#include "synod/apps/web_ui/steps/message_contents.hpp"

#include "synod/messages/operations.hpp"
#include "synod/messages/roles.hpp"

namespace synod::steps {

namespace {

/// Returns the first or the second element if it has this schema, or else null.
template <class Schema>
const message<Schema>* element_of(const caf::message& content) {
  for (size_t i = 0; i < std::min<size_t>(2, content.size()); ++i)
    if (content.match_element<message<Schema>>(i))
      return &content.get_as<message<Schema>>(i);
  return nullptr;
}

void add_operations(message_contents& to, command_id first, schema::Operations::Reader all) {
  if (to.commands.size() == message_contents::max_ranges || !is_sound(all))
    return;
  for (operation_reader operations{all}; operations.next();)
    if (operations->what() == operation::kind::command || operations->what() == operation::kind::transaction)
      return to.commands.push_back({first, all.getCount()});
}

void add_request(message_contents& to, schema::Request::Reader request) {
  to.changes_members |= request.isConfiguration();
  if (!request.isCommands())
    return;
  auto commands = request.getCommands();
  add_operations(to, {.sequence = commands.getSession(), .number = commands.getFirstCid()}, commands.getOperations());
}

void add_replies(message_contents& to, command_id first, auto replies) {
  if (replies.getReplyCount() == 0 || replies.getReplies().size() == 0)
    return;
  to.commands.push_back({first, replies.getReplyCount()});
  auto reply = replies.getReplies()[0];
  auto is_text = reply.isBulk() && reply.getShape() == schema::Reply::Shape::PLAIN;
  to.reply_type = is_text ? "text" : "other";
  if (reply.isError())
    to.reply_type = "error";
}

} // namespace

message_contents contents_of(const caf::message& content) {
  message_contents found;
  if (auto* request = element_of<schema::Request>(content))
    add_request(found, **request);
  if (auto* pvalue = element_of<schema::Pvalue>(content))
    for (auto request : (*pvalue)->getValue().getRequests())
      add_request(found, request);
  if (auto* query = element_of<schema::Query>(content))
    add_operations(found, {.is_read = true, .sequence = (*query)->getNumber()}, (*query)->getOperations());
  if (auto* replies = element_of<schema::CommandReplies>(content))
    add_replies(found, {.sequence = (*replies)->getSession(), .number = (*replies)->getFirstCid()}, **replies);
  if (auto* replies = element_of<schema::QueryReplies>(content))
    add_replies(found, {.is_read = true, .sequence = (*replies)->getNumber(), .number = (*replies)->getFirst()}, **replies);
  return found;
}

} // namespace synod::steps
