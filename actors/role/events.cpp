#include "synod/actors/role/events.hpp"

#include "synod/actors/role/environment.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

struct field_printer {
  std::string operator()(std::integral auto number) const { return std::to_string(number); }
  std::string operator()(std::string_view text) const { return std::string{text}; }
  std::string operator()(ballot x) const { return to_string(x); }
  std::string operator()(node_ref x) const { return name_or_id(x.id, names); }

  const cluster* names;
};

} // namespace

std::string to_string(const event& x, const cluster* names) {
  constexpr const char* verbs[] = {"ignored", "refused", "delayed", "is now"};
  auto line = fmt::format("{} {} {}: {}", x.role, verbs[static_cast<int>(x.kind)], x.subject, x.reason);
  if (!x.fields.empty())
    line += ';';
  for (auto& field : x.fields)
    line += fmt::format(" {}={}", field.name, std::visit(field_printer{names}, field.value));
  return line;
}

event_reporter::event_reporter(environment& host, const char* role) : host_{host.wants_events() ? &host : nullptr}, role_{role} {}

void event_reporter::deliver(event_kind kind, const char* subject, const char* reason, fields x) const {
  host_->report({kind, role_, subject, reason, x});
}

bool environment::wants_events() {
  return log().should_log(spdlog::level::debug);
}

void environment::report(const event& x) {
  log().debug(to_string(x));
}

} // namespace synod
