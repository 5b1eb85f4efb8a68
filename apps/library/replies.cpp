#include "synod/apps/library/replies.hpp"

#include "synod/actors/client/client.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"

#include <charconv>

namespace synod {

namespace {

command_error refusal_of(std::string_view text) {
  int code = 0;
  if (auto end = text.find("] "); text.starts_with('[') && end != text.npos)
    if (std::from_chars(&text[1], &text[end], code).ptr == &text[end])
      return command_error{std::string{text.substr(end + 2)}, code};
  return command_error{std::string{text}};
}

} // namespace

std::string refusal_text(const command_error& refusal) {
  auto needs_code = refusal.code() != 0 || refusal.what()[0] == '['; // Such a text could pass for a code.
  return std::string{refused_prefix} + (needs_code ? "[" + std::to_string(refusal.code()) + "] " : "") + refusal.what();
}

void write_reply(const reply_value& value, reply to, uint16_t rules) {
  using shape = schema::Reply::Shape;
  constexpr shape shapes[] = {shape::PLAIN,   shape::DECIMAL,    shape::MAP,    shape::PAIRS,
                              shape::ENCODED, shape::BIG_NUMBER, shape::PACKED, shape::REFUSAL};
  auto meaning = shapes[static_cast<size_t>(value.shape)];
  to.shape(meaning == shape::BIG_NUMBER && rules < first_rules_with_big_numbers ? shape::PLAIN : meaning);
  switch (value.type) {
    case reply_value::kind::status:
      return to.status(value.text.c_str());
    case reply_value::kind::error:
      return to.error(value.text, static_cast<error_kind>(value.integer));
    case reply_value::kind::integer:
      return to.integer(value.integer);
    case reply_value::kind::bulk:
      return to.bulk(value.text);
    case reply_value::kind::array:
      to.array(value.elements.size());
      for (size_t i = 0; i < value.elements.size(); ++i)
        write_reply(value.elements[i], to.element(i), rules);
      return;
    case reply_value::kind::nil:
      return to.nil();
  }
}

reply_value value_of(schema::Reply::Reader reply) {
  using kind = reply_value::kind;
  switch (reply.which()) {
    case schema::Reply::STATUS:
      return {kind::status, 0, reply.getStatus().cStr()};
    case schema::Reply::ERROR:
      return {kind::error, static_cast<int64_t>(reply.getErrorKind()), reply.getError().cStr()};
    case schema::Reply::INTEGER:
      return {kind::integer, reply.getInteger()};
    case schema::Reply::BULK:
      return {.type = kind::bulk,
              .text = std::string{view(reply.getBulk())},
              .shape =
                reply.getShape() == schema::Reply::Shape::PACKED ? reply_value::meaning::packed : reply_value::meaning::plain};
    case schema::Reply::ARRAY: {
      reply_value all{kind::array};
      if (reply.getShape() == schema::Reply::Shape::REFUSAL)
        all.shape = reply_value::meaning::refusal;
      all.elements.reserve(reply.getArray().size());
      for (auto element : reply.getArray())
        all.elements.push_back(value_of(element));
      return all;
    }
    default:
      return {};
  }
}

const reply_value& unless_error(const reply_value& reply) {
  if (reply.type != reply_value::kind::error)
    return reply;
  auto& text = reply.text;
  auto kind = static_cast<error_kind>(reply.integer);
  switch (kind) {
    case error_kind::REFUSED:
      throw not_performed{text};
    case error_kind::STALE:
      throw stale_token{text};
    case error_kind::INTERRUPTED:
      throw command_interrupted{text};
    default:
      break;
  }
  if (text.starts_with(refused_prefix))
    throw refusal_of(text.substr(refused_prefix.size()));
  if (kind == error_kind::UNMARKED)
    throw outcome_unknown{text};
  if (text == command_failed_error)
    throw command_error{text + " (a node has a log only with the option `logger` or --log-level)"};
  throw command_error{text};
}

message<schema::Subscribe> subscribe_of(const call_request& request) {
  builder<schema::Subscribe> built;
  request.after.write(built->initAfter());
  built->setContinues(request.continues);
  return built.finish();
}

void complete_subscribe(call_state& call, schema::Notifications::Reader reply) {
  using outcome = schema::Notifications::Outcome;
  switch (reply.getOutcome()) {
    case outcome::DELIVERED:
    case outcome::AHEAD:
      return call.succeed({reply_value::kind::bulk,
                           reply.getOutcome() == outcome::AHEAD,
                           std::string{view(reply.getPacked())},
                           {{reply_value::kind::bulk, 0, to_string(position::of(reply.getNext()))}}});
    case outcome::TRUNCATED:
      return call.fail(std::make_exception_ptr(truncated{reply.getReason().cStr()}));
    case outcome::UNKNOWN:
      return call.fail(std::make_exception_ptr(unknown_position{reply.getReason().cStr()}));
    default:
      return call.fail(std::make_exception_ptr(not_performed{reply.getReason().cStr()}));
  }
}

std::exception_ptr exception_of(const caf::error& why, const std::string& timeout_prefix) {
  if (why == caf::sec::request_timeout)
    return std::make_exception_ptr(outcome_unknown{
      timeout_prefix
      + "the call has timed out, because the replica is busy or no majority answers; a write may still be performed"});
  if (fault_of(why) == client_fault::not_read)
    return std::make_exception_ptr(stopped{text_of(why)});
  if (fault_of(why) == client_fault::not_performed)
    return std::make_exception_ptr(not_performed{text_of(why)});
  return std::make_exception_ptr(outcome_unknown{text_of(why)});
}

} // namespace synod
