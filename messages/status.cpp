#include "synod/messages/status.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

namespace {

using entry_kind = schema::Entry::Kind;
constexpr auto no_unit = schema::Entry::Unit::NONE;

void write_entry(const status_entry& entry, schema::Entry::Builder to) {
  to.setName(entry.name);
  to.setKind(entry.kind);
  to.setUnit(entry.unit);
  if (!entry.help.empty())
    to.setHelp(entry.help);
  if (auto* number = std::get_if<int64_t>(&entry.value)) {
    to.setNumber(*number);
  } else if (auto* text = std::get_if<std::string>(&entry.value)) {
    to.setText(*text);
    to.setKind(entry.kind == entry_kind::FLAG ? entry_kind::FLAG : entry_kind::TEXT);
  } else {
    auto& times = std::get<latency_histogram>(entry.value);
    auto histogram = to.initHistogram();
    histogram.setCounts(kj::arrayPtr(times.counts().data(), times.counts().size()));
    histogram.setSumNs(static_cast<uint64_t>(times.sum().count()));
    to.setKind(entry_kind::HISTOGRAM);
  }
}

void write_entries(const char* role, std::span<const status_entry> entries, schema::RoleStatus::Builder to) {
  to.setRole(role);
  auto list = to.initEntries(static_cast<unsigned>(entries.size()));
  for (unsigned i = 0; i < list.size(); ++i)
    write_entry(entries[i], list[i]);
}

} // namespace

status_entries& status_entries::add(status_entry entry) {
  entries_.push_back(std::move(entry));
  return *this;
}

status_entries& status_entries::counter(std::string name, quantity value, std::string help) {
  return add({std::move(name), value.number, entry_kind::COUNTER, value.unit, std::move(help)});
}

status_entries& status_entries::gauge(std::string name, quantity value, std::string help) {
  return add({std::move(name), value.number, entry_kind::GAUGE, value.unit, std::move(help)});
}

status_entries& status_entries::flag(std::string name, bool value, std::string help) {
  return add({std::move(name), std::string{value ? "yes" : "no"}, entry_kind::FLAG, no_unit, std::move(help)});
}

status_entries& status_entries::text(std::string name, std::string value, std::string help) {
  return add({std::move(name), std::move(value), entry_kind::TEXT, no_unit, std::move(help)});
}

status_entries& status_entries::histogram(std::string name, const latency_histogram& value, std::string help) {
  return add({std::move(name), value, entry_kind::HISTOGRAM, no_unit, std::move(help)});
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
  builder<schema::RoleStatus> status{256 + 192 * entries.all().size()};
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
  if (!entry.getHistogram().hasCounts())
    return entry.isText() ? entry.getText().cStr() : entry.isNumber() ? std::to_string(entry.getNumber()) : "";
  uint64_t count = 0;
  for (auto in_bucket : entry.getHistogram().getCounts())
    count += in_bucket;
  return fmt::format("count={},mean_us={}", count, entry.getHistogram().getSumNs() / std::max<uint64_t>(1, count) / 1000);
}

int64_t number_in(schema::RoleStatus::Reader status, const std::string& name) {
  for (auto entry : status.getEntries())
    if (entry.isNumber() && entry.getName() == name.c_str())
      return entry.getNumber();
  return 0;
}

std::string text_in(schema::RoleStatus::Reader status, const std::string& name) {
  for (auto entry : status.getEntries())
    if (entry.isText() && entry.getName() == name.c_str())
      return entry.getText().cStr();
  return {};
}

} // namespace synod
