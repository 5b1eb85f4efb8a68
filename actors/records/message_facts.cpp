#include "synod/actors/records/message_facts.hpp"

#include "synod/actors/leader/peer_view.hpp"
#include "synod/actors/role/state_machine.hpp"
#include "synod/messages/batch.hpp"
#include "synod/messages/operations.hpp"

#include <spdlog/fmt/fmt.h>

#include <cxxabi.h>

#include <cctype>
#include <cstdlib>
#include <memory>

namespace synod::records {

namespace {

constexpr size_t max_command_characters = 40;
constexpr size_t max_hashed_bytes = 32u << 10;

/// Returns "ask highest" for `message<schema::AskHighest>`, and "io completed" for `io_completed`.
std::string type_in_words(const std::type_info& type) {
  std::unique_ptr<char, decltype(&std::free)> demangled{abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr), &std::free};
  std::string_view name = demangled ? demangled.get() : type.name();
  name = name.substr(0, std::min(name.find_first_of(",>"), name.find(" const")));
  std::string words;
  for (unsigned char letter : name.substr(name.find_last_of(":<") + 1)) {
    if (letter == '_' || (std::isupper(letter) && !words.empty()))
      words += ' ';
    if (letter != '_')
      words += static_cast<char>(std::tolower(letter));
  }
  return words;
}

std::string kind_of(const caf::message& content) {
  if (content.size() > 0 && content.match_element<caf::atom_value>(0)) {
    auto name = caf::to_string(content.get_as<caf::atom_value>(0));
    std::erase(name, '\'');
    return name;
  }
  auto* type = content.size() > 0 ? content.type(0).second : nullptr;
  return type ? type_in_words(*type) : "message";
}

std::string command_text(const operation& performed) {
  switch (performed.what()) {
    case operation::kind::command:
      break;
    case operation::kind::versions:
      return "a read of versions";
    case operation::kind::transaction:
      return "a transaction";
    case operation::kind::close:
      return "the end of a session";
    case operation::kind::keep_alive:
      return "a keep-alive";
  }
  std::string words;
  for (auto word : performed.texts())
    if (words.size() <= max_command_characters)
      words.append(words.empty() ? "" : " ").append(word.substr(0, max_command_characters + 1));
  return printable(words, max_command_characters);
}

std::string and_more(size_t count) {
  return count > 1 ? fmt::format(" and {} more", count - 1) : "";
}

std::string commands_text(schema::Operations::Reader all) {
  if (!is_sound(all))
    return "malformed commands";
  operation_reader first{all};
  return first.next() ? command_text(*first) + and_more(all.getCount()) : "no command";
}

std::string request_text(schema::Request::Reader request) {
  if (request.isConfiguration())
    return fmt::format("configuration {}", request.getConfiguration().getNumber());
  return request.isCommands() ? commands_text(request.getCommands().getOperations()) : "the opening of a session";
}

std::string reply_text(schema::Reply::Reader reply) {
  auto shown = [](auto bytes) {
    return printable({reinterpret_cast<const char*>(bytes.begin()), bytes.size()}, max_command_characters);
  };
  return reply.isStatus()    ? shown(reply.getStatus())
         : reply.isError()   ? shown(reply.getError())
         : reply.isBulk()    ? shown(reply.getBulk())
         : reply.isInteger() ? std::to_string(reply.getInteger())
         : reply.isArray()   ? fmt::format("a list of {}", reply.getArray().size())
                             : "(nil)";
}

/// Hashing a large value at each of its steps would double the cost of a write. Its time and its requests identify it too.
uint64_t short_hash(schema::Batch::Reader value) {
  if (value.totalSize().wordCount * sizeof(capnp::word) <= max_hashed_bytes)
    return fingerprint(value) & 0xffff;
  auto identity = std::to_string(value.getTime());
  for (auto request : value.getRequests())
    if (request.isCommands())
      identity += fmt::format(" {} {}", request.getCommands().getSession(), request.getCommands().getFirstCid());
  return hash_for_digest(identity) & 0xffff;
}

/// Calls `use` if the first or the second element has the type T.
template <class T>
void with_element(const caf::message& content, auto use) {
  for (size_t i = 0; i < std::min<size_t>(2, content.size()); ++i)
    if (content.match_element<T>(i))
      use(content.get_as<T>(i));
}

} // namespace

std::string printable(std::string_view bytes, size_t limit) {
  std::string text;
  for (unsigned char byte : bytes) {
    if (text.size() >= limit)
      return text + "…";
    text += byte >= ' ' && byte < 0x7f ? std::string(1, static_cast<char>(byte)) : fmt::format("\\x{:02x}", byte);
  }
  return text;
}

std::string value_text(schema::Batch::Reader value) {
  auto requests = value.getRequests();
  auto content = requests.size() > 0 ? request_text(requests[0]) + and_more(requests.size())
                 : value.getTime()   ? "only the time"
                                     : "a no-op";
  return fmt::format("#{:04x} {}", short_hash(value), content);
}

message_facts facts_of(const caf::message& content) {
  message_facts facts{kind_of(content)};
  auto add_slot = [&](slot_number slot) {
    if (facts.slots.size() < message_facts::max_slots)
      facts.slots.push_back(slot);
  };
  with_element<message<schema::Pvalue>>(content, [&](auto& pvalue) {
    if (auto under = ballot_of(pvalue->getBallot()); under != ballot{})
      facts.under = under;
    facts.text = value_text(pvalue->getValue());
    add_slot(pvalue->getSlot());
  });
  with_element<message<schema::P1a>>(content, [&](auto& p1a) { facts.under = ballot_of(p1a->getBallot()); });
  with_element<message<schema::P1b>>(content, [&](auto& p1b) {
    facts.under = ballot_of(p1b->getBallot());
    for (auto encoded : p1b->getPvalues())
      if (auto pvalue = message<schema::Pvalue>::from(words_of(encoded)))
        add_slot((*pvalue)->getSlot());
  });
  with_element<message<schema::P2b>>(content, [&](auto& p2b) {
    facts.under = ballot_of(p2b->getBallot());
    for (auto slot : p2b->getSlots())
      add_slot(slot);
  });
  with_element<adopted>(content, [&](auto& result) {
    facts.under = result.promised;
    for (auto& entry : result.pvalues)
      add_slot(entry.first);
  });
  with_element<preempted>(content, [&](auto& notice) { facts.under = notice.by; });
  with_element<message<schema::Request>>(content, [&](auto& request) { facts.text = request_text(*request); });
  with_element<message<schema::Query>>(content, [&](auto& query) {
    facts.kind = query->getIsProbe() ? "probe" : "read";
    facts.text = commands_text(query->getOperations());
  });
  auto add_replies = [&](auto& replies) {
    if (replies->getReplyCount() > 0 && replies->getReplies().size() > 0)
      facts.text = reply_text(replies->getReplies()[0]) + and_more(replies->getReplyCount());
  };
  with_element<message<schema::CommandReplies>>(content, add_replies);
  with_element<message<schema::QueryReplies>>(content, add_replies);
  return facts;
}

} // namespace synod::records
