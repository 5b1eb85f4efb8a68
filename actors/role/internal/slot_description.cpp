#include "synod/actors/role/internal/slot_description.hpp"

#include "synod/actors/role/internal/message_description.hpp"

#include <utility>

namespace synod {

void add(std::vector<status_entry>& to, const char* name, int64_t value) {
  auto& entry = to.emplace_back();
  entry.name = name;
  entry.value = value;
}

void add(std::vector<status_entry>& to, const char* name, std::string value) {
  auto& entry = to.emplace_back();
  entry.name = name;
  entry.value = std::move(value);
}

void add_value(std::vector<status_entry>& to, const message<schema::Pvalue>& pvalue) {
  auto value = pvalue->getValue();
  add(to, "proposer", int64_t{pvalue->getProposer()});
  add(to, "requests", int64_t{value.getRequests().size()});
  add(to, "bytes", static_cast<int64_t>(pvalue.size_bytes()));
  add(to, "commands", commands_of(value));
}

} // namespace synod
