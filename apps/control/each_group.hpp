// Repeats a command of synod-ctl for several groups.
#pragma once

#include "synod/actors/role/cluster.hpp"

#include <functional>
#include <future>

namespace synod::ctl {

/// Returns the numbers of the groups of `file`.
std::vector<unsigned> all_groups(const cluster& file);

/// Runs `command` for one group after the other, also after a failure, until the user interrupts it. Returns the worst exit
/// status. Each line of its output starts with the group. With `json`, prints one array of its objects, which get the key
/// "group".
int run_for_each(const std::vector<unsigned>& groups, bool json, const std::function<int(unsigned group)>& command);

/// Returns the results of `ask` in the order of `groups`. The calls run at the same time, so a frozen host costs one timeout.
template <class Ask>
auto ask_each(const std::vector<cluster>& groups, Ask ask) {
  using result = std::invoke_result_t<Ask&, const cluster&>;
  std::vector<std::future<result>> calls;
  calls.reserve(groups.size());
  for (auto& group : groups)
    calls.push_back(std::async(std::launch::async | std::launch::deferred, ask, std::cref(group)));
  std::vector<result> all;
  all.reserve(calls.size());
  for (auto& call : calls)
    all.push_back(call.get());
  return all;
}

} // namespace synod::ctl
