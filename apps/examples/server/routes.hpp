// The replicated state of the server: a routing table.
#pragma once

#include <synod/synod.hpp>

#include <map>

namespace routes {

struct put {
  std::string key, target;
};
struct erase {
  std::string key;
};
struct find {
  std::string key;
};

struct table {
  static constexpr size_t max_routes = 100'000, max_target_bytes = 4096;

  std::map<std::string, std::string> targets;

  void apply(const put& x) {
    if (x.target.size() > max_target_bytes)
      throw synod::command_error{"the target is too long"};
    if (targets.size() >= max_routes && !targets.contains(x.key))
      throw synod::command_error{"the table is full"};
    targets[x.key] = x.target;
  }
  void apply(const erase& x) { targets.erase(x.key); }
  std::optional<std::string> query(const find& x) const {
    auto found = targets.find(x.key);
    return found == targets.end() ? std::nullopt : std::optional{found->second};
  }
};

inline auto machine() {
  return synod::machine<table>("routes").command<put>("put").command<erase>("erase").command<find>("find");
}

} // namespace routes
