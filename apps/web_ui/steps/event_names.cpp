#include "synod/apps/web_ui/steps/event_names.hpp"

#include <algorithm>
#include <charconv>

namespace synod::steps {

std::string event_names::type_of(std::string_view kind, std::string_view from, std::string_view to) {
  std::string type{kind};
  for (auto actor : {from, to}) {
    auto role = actor.substr(0, actor.find(' '));
    auto has_actor_id = role == "scout" || role == "commander"; // Their ids differ between runs.
    if (!actor.empty())
      type.append(".").append(has_actor_id ? role : actor);
  }
  std::ranges::replace(type, ' ', '-');
  return type;
}

std::string event_names::next(const std::string& type) const {
  return type + '.' + std::to_string(count_of(type) + 1);
}

std::string event_names::add(const std::string& type) {
  auto name = next(type);
  ++counts_[type];
  return name;
}

bool event_names::has_happened(std::string_view name) const {
  auto dot = name.rfind('.');
  auto digits = name.substr(dot + 1);
  uint64_t count = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), count);
  return count > 0 && count_of(name.substr(0, dot)) >= count;
}

uint64_t event_names::count_of(std::string_view type) const {
  auto found = counts_.find(type);
  return found == counts_.end() ? 0 : found->second;
}

} // namespace synod::steps
