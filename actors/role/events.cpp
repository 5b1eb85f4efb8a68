#include "synod/actors/role/events.hpp"

#include "synod/actors/role/environment.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

struct field_printer {
  std::string operator()(std::integral auto number) const { return std::to_string(number); }
  std::string operator()(std::string_view text) const { return std::string{text}; }
  std::string operator()(ballot number) const { return names ? ballot_name(number, names) : to_string(number); }
  std::string operator()(node_ref node) const { return name_or_id(node.id, names); }

  const cluster* names;
};

} // namespace

std::string to_string(const event& reported, const cluster* names) {
  constexpr const char* verbs[] = {"ignored", "refused", "delayed", "is now"};
  auto line =
    fmt::format("{} {} {}: {}", reported.role, verbs[static_cast<int>(reported.kind)], reported.subject, reported.reason);
  if (!reported.fields.empty())
    line += ';';
  for (auto& field : reported.fields)
    line += fmt::format(" {}={}", field.name, std::visit(field_printer{names}, field.value));
  return line;
}

event_reporter::event_reporter(environment& host, const char* role) : host_{host.wants_events() ? &host : nullptr}, role_{role} {}

void event_reporter::deliver(event_kind kind, const char* subject, std::string_view reason, fields details) const {
  host_->report({kind, role_, subject, reason, details});
}

bool environment::wants_events() {
  return log().should_log(spdlog::level::debug);
}

void environment::report(const event& reported) {
  log().debug(to_string(reported));
}

} // namespace synod
