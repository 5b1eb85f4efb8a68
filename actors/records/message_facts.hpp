// The description of a message in a record.
#pragma once

#include "synod/messages/roles.hpp"

#include <optional>
#include <string>
#include <vector>

namespace synod::records {

struct message_facts {
  static constexpr size_t max_slots = 16;

  std::string kind;                 ///< the atom or the type of the first element, in lower-case words, such as "ask highest"
  std::optional<ballot> under{};    ///< the message's ballot
  std::vector<slot_number> slots{}; ///< the first `max_slots`
  std::string text{};               ///< the value of a slot, or the commands of a request; short and printable
};

/// Works for any message. Only those of the paper's protocol have more than a kind.
message_facts facts_of(const caf::message& content);

/// Returns a short hash and the first command, such as "#d58b SET greeting hello".
std::string value_text(schema::Batch::Reader value);

/// Returns at most `limit` characters and an ellipsis. Escapes every byte that is not printable ASCII.
std::string printable(std::string_view bytes, size_t limit);

} // namespace synod::records
