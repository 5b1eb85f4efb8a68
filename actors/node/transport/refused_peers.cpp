#include "synod/actors/node/transport/refused_peers.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod {

std::optional<std::string> refused_peers::refused(const std::string& from, const std::string& name, const std::string& why,
                                                  time_point now) {
  std::lock_guard guard{mutex_};
  auto known = config_->find(name) != nullptr; // An unknown name is untrusted text and must not reach the log.
  auto text = fmt::format("a connection from {}{} is refused: {}", from, known ? " that claims to be node " + name : "", why);
  if (known)
    nodes_[name] = {text, now};
  return throttles_[known ? name : std::string{}].line(text, now);
}

void refused_peers::forget(const std::string& name) {
  std::lock_guard guard{mutex_};
  nodes_.erase(name);
}

std::optional<std::string> refused_peers::why(const std::string& name, time_point now) const {
  std::lock_guard guard{mutex_};
  auto found = nodes_.find(name);
  return found == nodes_.end() || now - found->second.when > remembered_for ? std::nullopt : std::optional{found->second.text};
}

} // namespace synod
