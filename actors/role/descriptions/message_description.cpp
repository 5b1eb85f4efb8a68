#include "synod/actors/role/descriptions/message_description.hpp"

#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/messages/batch.hpp"
#include "synod/messages/operations.hpp"

#include <kj/encoding.h>
#include <spdlog/fmt/ranges.h>

#include <cxxabi.h>

#include <algorithm>
#include <bit>
#include <cctype>
#include <cstdlib>
#include <memory>

namespace synod {

namespace {

constexpr size_t max_command_characters = 40;
constexpr size_t max_prefix_characters = 56;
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
  // A name with "|" is internal. It may be a prefix, which would leave no room for the client's command.
  auto is_internal = !performed.texts().empty() && performed.texts()[0].contains('|');
  auto limit = max_command_characters + (is_internal ? max_prefix_characters : 0);
  std::string words;
  for (auto word : performed.texts())
    if (words.size() <= bytes_for_printable(limit))
      words.append(words.empty() ? "" : " ").append(word.substr(0, bytes_for_printable(limit)));
  return printable(words, limit);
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
  if (request.isClose())
    return request.getOnlyFences() ? "a fence for a session" : "the closing of a silent session";
  return request.isCommands() ? commands_text(request.getCommands().getOperations()) : "the opening of a session";
}

std::string reply_text(schema::Reply::Reader reply) {
  auto shown = [](auto bytes) {
    return printable({reinterpret_cast<const char*>(bytes.begin()), bytes.size()}, max_command_characters);
  };
  if (reply.getShape() == schema::Reply::Shape::PACKED || reply.getShape() == schema::Reply::Shape::ENCODED)
    return "a packed result";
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

/// Returns the command's name in upper case. Replaces unprintable bytes, because the name comes from a client.
std::string command_name(arguments command) {
  if (command.empty())
    return "(no name)";
  std::string name;
  for (auto letter : command[0].substr(0, max_explained_name_bytes))
    name += letter >= 'a' && letter <= 'z' ? static_cast<char>(letter - 'a' + 'A') : letter > ' ' && letter < 127 ? letter : '?';
  return name;
}

/// Counts names, in the order of their first occurrence.
class counted_names {
public:
  void add(std::string name) {
    auto found = std::find_if(names_.begin(), names_.end(), [&](auto& entry) { return entry.first == name; });
    if (found != names_.end())
      ++found->second;
    else if (names_.size() < max_explained_names)
      names_.emplace_back(std::move(name), 1);
    else
      ++others_;
  }

  std::string text() const {
    std::string all;
    for (auto& [name, count] : names_)
      all += (all.empty() ? "" : ", ") + name + (count > 1 ? fmt::format(" ({} times)", count) : "");
    return others_ == 0 ? all : all + fmt::format(" and {} others", others_);
  }

private:
  std::vector<std::pair<std::string, uint64_t>> names_;
  uint64_t others_ = 0;
};

void add_names(counted_names& to, const operation& performed) {
  if (performed.what() != operation::kind::transaction)
    return to.add(performed.what() == operation::kind::command ? command_name(performed.texts()) : command_text(performed));
  to.add("EXEC");
  for (size_t i = 0; i < performed.commands(); ++i)
    to.add(command_name(performed.command(i)));
}

// -- any message, by its schema ---------------------------------------------------

std::string field_text(capnp::DynamicValue::Reader value);

std::string struct_text(capnp::DynamicStruct::Reader value) {
  switch (value.getSchema().getProto().getId()) {
    case capnp::typeId<schema::Pvalue>():
      return describe(value.as<schema::Pvalue>());
    case capnp::typeId<schema::Operations>():
      return commands_text(value.as<schema::Operations>());
    case capnp::typeId<schema::Configuration>():
      return fmt::format("number={}", value.as<schema::Configuration>().getNumber());
    case capnp::typeId<schema::Reply>():
      return reply_text(value.as<schema::Reply>());
  }
  std::vector<std::string> fields;
  for (auto field : value.getSchema().getFields())
    if (value.has(field, field.getType().isVoid() ? capnp::HasMode::NON_NULL : capnp::HasMode::NON_DEFAULT))
      fields.push_back(fmt::format("{}={}", field.getProto().getName().cStr(), field_text(value.get(field))));
  return fmt::to_string(fmt::join(fields, " "));
}

std::string list_text(capnp::DynamicList::Reader list) {
  std::vector<std::string> shown;
  for (unsigned i = 0; i < std::min(list.size(), list.getSchema().getElementType().isStruct() ? 2u : 16u); ++i)
    shown.push_back(field_text(list[i]));
  return fmt::format("[{}{}]", fmt::join(shown, " "), and_more(list.size() - shown.size() + 1));
}

std::string field_text(capnp::DynamicValue::Reader value) {
  constexpr size_t max_characters = 200;
  switch (value.getType()) {
    case capnp::DynamicValue::STRUCT:
      if (value.as<capnp::DynamicStruct>().getSchema() == capnp::Schema::from<schema::Ballot>())
        return to_string(ballot_of(value.as<schema::Ballot>()));
      return '(' + struct_text(value.as<capnp::DynamicStruct>()) + ')';
    case capnp::DynamicValue::LIST:
      return list_text(value.as<capnp::DynamicList>());
    case capnp::DynamicValue::DATA:
      return fmt::format("({} bytes)", value.as<capnp::Data>().size());
    default:
      return printable(kj::str(value).cStr(), max_characters);
  }
}

template <class T>
void append_payload(const caf::message& content, size_t index, std::string& text) {
  if constexpr (requires { typename T::schema; })
    if (content.match_element<T>(index))
      text.append(" ").append(struct_text(*content.get_as<T>(index)));
}

template <size_t... Ids>
void append_payloads(const caf::message& content, std::string& text, std::index_sequence<Ids...>) {
  for (size_t i = 0; i < content.size(); ++i)
    (append_payload<typename caf::type_by_id<caf::id_block::synod::begin + Ids>::type>(content, i, text), ...);
}

/// Calls `use` if the first or the second element has the type T.
template <class T>
void with_element(const caf::message& content, auto use) {
  for (size_t i = 0; i < std::min<size_t>(2, content.size()); ++i)
    if (content.match_element<T>(i))
      use(content.get_as<T>(i));
}

/// Control characters, line separators, and the characters that are invisible or change the direction of a text. The two
/// joiners are missing, because Persian, Indic scripts and emoji need them.
constexpr std::pair<char32_t, char32_t> escaped_ranges[] = {
  {0, 0x1f},        {0x7f, 0x9f},     {0xad, 0xad},     {0x61c, 0x61c},   {0x200b, 0x200b},   {0x200e, 0x200f},
  {0x2028, 0x202e}, {0x2060, 0x206f}, {0xfeff, 0xfeff}, {0xfff9, 0xffff}, {0xe0000, 0xe007f},
};

/// Returns the size of the first character, or 0 if it is no UTF-8 or must be escaped.
size_t printable_bytes(std::string_view bytes) {
  auto size = std::clamp<size_t>(static_cast<size_t>(std::countl_one(static_cast<unsigned char>(bytes[0]))), 1, bytes.size());
  auto decoded = kj::encodeUtf32(kj::arrayPtr(bytes.data(), size));
  auto has_character = [&](auto& range) { return range.first <= decoded[0] && decoded[0] <= range.second; };
  return decoded.hadErrors || std::ranges::any_of(escaped_ranges, has_character) ? 0 : size;
}

} // namespace

std::string printable(std::string_view bytes, size_t limit) {
  std::string text;
  for (size_t characters = 0; !bytes.empty();) {
    if (characters >= limit)
      return text + "…";
    auto size = bytes[0] >= ' ' && bytes[0] <= '~' ? 1 : printable_bytes(bytes);
    auto shown = size > 0 ? std::string{bytes.substr(0, size)} : fmt::format("\\x{:02x}", static_cast<unsigned char>(bytes[0]));
    characters += size > 0 ? 1 : shown.size();
    text += shown;
    bytes.remove_prefix(std::max<size_t>(size, 1));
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

std::string commands_of(schema::Batch::Reader batch) {
  if (batch.getLost())
    return "lost: no surviving log had a value for this slot";
  counted_names names;
  operation_reader operations;
  for (auto request : batch.getRequests())
    if (!request.isCommands())
      names.add(request_text(request));
    else
      for (operations.begin(request.getCommands().getOperations()); operations.next();)
        add_names(names, *operations);
  return batch.getFailed() ? "failed by --fail-slot: " + names.text() : names.text();
}

std::string describe(schema::Pvalue::Reader pvalue) {
  return fmt::format("<{},{},{}>", to_string(ballot_of(pvalue.getBallot())), pvalue.getSlot(), value_text(pvalue.getValue()));
}

std::string describe(const caf::message& content) {
  if (content.match_elements<peer>()) {
    auto& change = content.get_as<peer>(0);
    return fmt::format("peer: {} of node {} is {}", change.role, change.node, change.handle ? "connected" : "disconnected");
  }
  std::string payloads;
  append_payloads(content, payloads, std::make_index_sequence<caf::id_block::synod::end - caf::id_block::synod::begin>{});
  if (!payloads.empty() || (content.size() > 0 && content.match_element<caf::atom_value>(0)))
    return kind_of(content) + payloads;
  auto text = caf::to_string(content); // A user's type prints itself.
  return text.find("<unprintable>") == text.npos ? text : kind_of(content);
}

message_facts facts_of(const caf::message& content) {
  message_facts facts{kind_of(content)};
  with_element<message<schema::Pvalue>>(content, [&](auto& pvalue) {
    if (auto under = ballot_of(pvalue->getBallot()); under != ballot{})
      facts.under = under;
    facts.text = value_text(pvalue->getValue());
    facts.add_slot(pvalue->getSlot());
  });
  with_element<message<schema::P1a>>(content, [&](auto& p1a) { facts.under = ballot_of(p1a->getBallot()); });
  with_element<message<schema::P1b>>(content, [&](auto& p1b) {
    facts.under = ballot_of(p1b->getBallot());
    for (auto encoded : p1b->getPvalues())
      if (auto pvalue = message<schema::Pvalue>::from(words_of(encoded)))
        facts.add_slot((*pvalue)->getSlot());
  });
  with_element<message<schema::P2b>>(content, [&](auto& p2b) {
    facts.under = ballot_of(p2b->getBallot());
    for (auto slot : p2b->getSlots())
      facts.add_slot(slot);
  });
  with_element<message<schema::Request>>(content, [&](auto& request) { facts.text = request_text(*request); });
  with_element<message<schema::Query>>(content, [&](auto& query) {
    facts.kind = "read";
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

} // namespace synod
