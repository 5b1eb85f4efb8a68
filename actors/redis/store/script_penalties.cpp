#include "synod/actors/redis/store/script_penalties.hpp"

#include "synod/actors/redis/protocol/packing.hpp"
#include "synod/actors/trees/tree_builder.hpp"

#include <algorithm>

namespace synod::redis {

script_penalties::by_sha::const_iterator script_penalties::first_to_end() const {
  return std::ranges::min_element(ends_, {}, &by_sha::value_type::second);
}

void script_penalties::add(std::string_view sha, int64_t until) {
  if (ends_.size() >= max_scripts)
    ends_.erase(first_to_end());
  ends_.emplace(sha, until);
}

std::optional<int64_t> script_penalties::next_deadline() const {
  return ends_.empty() ? std::nullopt : std::optional{first_to_end()->second};
}

std::string script_penalties::names() const {
  std::string all;
  for (auto& [sha, until] : ends_)
    all += (all.empty() ? "" : ", ") + sha;
  return all;
}

tree script_penalties::items() const {
  if (ends_.empty())
    return {};
  trees::tree_builder all;
  for (auto& [sha, until] : ends_)
    all.push_back({sha, packer{}.number(until).bytes});
  return all.finish();
}

void script_penalties::restore(const tree& items) {
  for (auto stored : items.range(0, items.size()))
    add(stored.key, unpacker{stored.value}.number<int64_t>());
}

} // namespace synod::redis
