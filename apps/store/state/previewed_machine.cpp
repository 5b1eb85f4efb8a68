#include "synod/apps/store/state/previewed_machine.hpp"

#include "synod/apps/store/collections/sorted_set.hpp"
#include "synod/apps/store/collections/stream.hpp"
#include "synod/apps/store/protocol/redis_text.hpp"

namespace synod::redis {

namespace {

std::string preview_of(const entry* stored) {
  if (!stored)
    return "(nil)";
  if (stored->is_string())
    return std::string{stored->value().substr(0, state_preview::max_text_bytes)};
  auto size = stored->type() == value_type::sorted_set ? sorted_set{stored->items()}.size()
              : stored->type() == value_type::stream   ? stream{stored->items()}.entries().size()
                                                       : stored->items().size();
  return std::string{"("} + name_of(stored->type()) + " of " + std::to_string(size) + ")";
}

/// Returns the keys that the table of commands describes, or those that a script declares.
std::vector<std::string_view> previewed_keys(arguments args) {
  auto* found = args.empty() ? nullptr : all_commands().find(args[0]);
  if (!found)
    return {};
  int64_t count = std::ssize(args), first = found->spec.first_key, last = found->spec.last_key;
  if (std::string_view{found->spec.name}.starts_with("eval") && count > 3) {
    first = 3;
    last = 2 + std::clamp<int64_t>(parse_integer(args[2]).value_or(0), 0, count);
  }
  std::vector<std::string_view> keys;
  for (auto i = first; i > 0 && i < count && i <= (last < 0 ? count + last : last); i += std::max(1, found->spec.key_step))
    if (auto key = args[static_cast<size_t>(i)]; key.size() <= state_preview::max_text_bytes)
      keys.push_back(key);
  return keys;
}

} // namespace

std::vector<state_preview::named_value> previewed_machine::preview(arguments args) const {
  size_t index = 0;
  auto has_prefix = [&](auto... names) { return args.size() > 2 && ((args[0] == names) || ...); };
  if (has_prefix(for_gateways::select, for_gateways::attempt, for_gateways::retry, for_gateways::restrict)) {
    index = static_cast<size_t>(parse_integer(args[1]).value_or(0));
    args = args.subspan(has_prefix(for_gateways::restrict) ? 3 : 2);
  }
  if (has_prefix(for_gateways::pop, for_gateways::recover))
    args = args.subspan(2);
  auto is_used = std::ranges::contains(used_databases(), index); // `database` would create an unused one.
  std::vector<named_value> values;
  for (auto key : previewed_keys(args))
    values.push_back({std::string{key} + (index == 0 ? "" : " in database " + std::to_string(index)),
                      preview_of(is_used ? database(index).find(key) : nullptr)});
  return values;
}

} // namespace synod::redis
