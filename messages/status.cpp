#include "synod/messages/status.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

namespace {

void write_entry(const status_entry& entry, schema::Entry::Builder to) {
  to.setName(entry.name);
  to.setIsCounter(entry.is_counter);
  to.setUnit(entry.unit);
  if (!entry.help.empty())
    to.setHelp(entry.help);
  if (auto* number = std::get_if<int64_t>(&entry.value))
    to.setNumber(*number);
  else if (auto* text = std::get_if<std::string>(&entry.value))
    to.setText(*text);
  else if (auto* flag = std::get_if<bool>(&entry.value))
    to.setFlag(*flag);
  else
    std::get<latency_histogram>(entry.value).write(to.initHistogram());
}

void write_entries(const char* role, std::span<const status_entry> entries, schema::RoleStatus::Builder to) {
  to.setRole(role);
  auto list = to.initEntries(static_cast<unsigned>(entries.size()));
  for (unsigned i = 0; i < list.size(); ++i)
    write_entry(entries[i], list[i]);
}

} // namespace

void latency_histogram::write(schema::Histogram::Builder to) const {
  to.setCounts(kj::arrayPtr(counts_.data(), counts_.size()));
  to.setSumNs(static_cast<uint64_t>(sum_.count()));
}

status_entries& status_entries::add(status_entry entry) {
  entries_.push_back(std::move(entry));
  return *this;
}

status_entries& status_entries::counter(std::string name, quantity value, std::string help) {
  return add({.name = std::move(name), .value = value.number, .is_counter = true, .unit = value.unit, .help = std::move(help)});
}

status_entries& status_entries::gauge(std::string name, quantity value, std::string help) {
  return add({.name = std::move(name), .value = value.number, .unit = value.unit, .help = std::move(help)});
}

status_entries& status_entries::flag(std::string name, bool value, std::string help) {
  return add({.name = std::move(name), .value = value, .help = std::move(help)});
}

status_entries& status_entries::text(std::string name, std::string value, std::string help) {
  return add({.name = std::move(name), .value = std::move(value), .help = std::move(help)});
}

status_entries& status_entries::histogram(std::string name, const latency_histogram& value, std::string help) {
  return add({.name = std::move(name), .value = value, .help = std::move(help)});
}

status_entries& status_entries::problem(std::string code, bool is_present, std::string text) {
  problems_.emplace_back(std::move(code), is_present ? std::move(text) : "");
  return *this;
}

void status_entries::write(const char* role, schema::RoleStatus::Builder to) const {
  write_entries(role, entries_, to);
  auto list = to.initProblems(static_cast<unsigned>(problems_.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    list[i].setCode(problems_[i].first);
    list[i].setText(problems_[i].second);
  }
}

message<schema::RoleStatus> role_status(const char* role, const status_entries& entries) {
  builder<schema::RoleStatus> status{status_bytes};
  entries.write(role, *status);
  return status.finish();
}

message<schema::RoleStatus> role_status(const char* role, std::initializer_list<status_entry> entries) {
  return role_status(role, std::vector<status_entry>{entries});
}

message<schema::RoleStatus> role_status(const char* role, const std::vector<status_entry>& entries) {
  builder<schema::RoleStatus> status{1024};
  write_entries(role, entries, *status);
  return status.finish();
}

std::vector<schema::RoleStatus::Reader> parts_of(schema::NodeStatus::Reader status) {
  std::vector<schema::RoleStatus::Reader> parts;
  for (auto list : {status.getOwn(), status.getRoles()})
    for (auto part : list) {
      parts.push_back(part);
      if (part.hasMachine())
        parts.push_back(part.getMachine());
    }
  return parts;
}

std::string snake_case(std::string_view words) {
  std::string name;
  for (auto letter : words)
    if ((letter >= 'a' && letter <= 'z') || (letter >= 'A' && letter <= 'Z') || (letter >= '0' && letter <= '9'))
      name += static_cast<char>(letter | 0x20); // Digits already have this bit.
    else if (!name.empty() && name.back() != '_')
      name += '_';
  if (name.ends_with('_'))
    name.pop_back();
  return name;
}

std::string value_text(schema::Entry::Reader entry) {
  if (entry.isFlag())
    return entry.getFlag() ? "yes" : "no";
  if (!entry.isHistogram())
    return entry.isText() ? entry.getText().cStr() : entry.isNumber() ? std::to_string(entry.getNumber()) : "";
  uint64_t count = 0;
  for (auto in_bucket : entry.getHistogram().getCounts())
    count += in_bucket;
  return fmt::format("count={},mean_us={}", count, entry.getHistogram().getSumNs() / std::max<uint64_t>(1, count) / 1000);
}

} // namespace synod
