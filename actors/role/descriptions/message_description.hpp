// Describes messages for people: in the trace, in the web UI, and in `synod-ctl explain`.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/messages/roles.hpp"

#include <cstdio>
#include <optional>
#include <string>
#include <vector>

namespace synod {

struct message_facts {
  static constexpr size_t max_slots = 16;

  std::string kind;                 ///< the atom or the type of the first element, in lower-case words, such as "ask highest"
  std::optional<ballot> under{};    ///< the message's ballot
  std::vector<slot_number> slots{}; ///< the first `max_slots`
  std::string text{};               ///< the value of a slot, the commands of a request, or the replies; short and printable

  void add_slot(slot_number slot) {
    if (slots.size() < max_slots)
      slots.push_back(slot);
  }
};

/// Works for any message. Only those of the paper's protocol have more than a kind.
message_facts facts_of(const caf::message& content);

/// Returns the kind of any message, and all fields that differ from their defaults: "p1a ballot=<1,2.1> firstSlot=7". Long texts
/// and lists are cut.
std::string describe(const caf::message& content);
/// Returns the paper's triple: "<BALLOT,SLOT,VALUE>".
std::string describe(schema::Pvalue::Reader pvalue);

/// Returns the names and counts of a batch's commands, in the order of first occurrence: "SET (3 times), GET". Shows no keys or
/// values. Lists at most `max_explained_names` names of at most `max_explained_name_bytes` bytes each. Further commands are only
/// counted.
std::string commands_of(schema::Batch::Reader batch);
inline constexpr size_t max_explained_names = 16;
inline constexpr size_t max_explained_name_bytes = 24;

/// Returns a short hash and the first command, such as "#d58b SET greeting hello".
std::string value_text(schema::Batch::Reader value);

/// Returns `text` with each ballot in the form of the web UI: "<1,3.2>" becomes "1c". `names` is a cluster or a configuration.
template <class Names>
std::string with_short_ballots(const std::string& text, const Names* names) {
  std::string result;
  for (size_t i = 0; i < text.size(); ++i) {
    unsigned long long round = 0;
    unsigned leader = 0;
    int length = 0;
    if (text[i] != '<' || std::sscanf(&text[i], "<%llu,%u.%*u>%n", &round, &leader, &length) != 2 || length == 0) {
      result += text[i];
      continue;
    }
    result += ballot_name({round, leader}, names);
    i += static_cast<size_t>(length) - 1;
  }
  return result;
}

/// Returns about `limit` characters at most, and an ellipsis. Keeps valid UTF-8. Escapes all other bytes, and those of control,
/// direction and invisible characters, as in "\x1b".
std::string printable(std::string_view bytes, size_t limit);
/// Returns how many bytes of a text decide the result of `printable`. A caller may cut the others.
constexpr size_t bytes_for_printable(size_t limit) {
  return 4 * limit + 1;
}

} // namespace synod
