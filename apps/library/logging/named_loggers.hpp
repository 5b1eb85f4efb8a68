// The loggers of a program's nodes.
#pragma once

#include <spdlog/logger.h>

#include <map>
#include <mutex>

namespace synod {

/// Returns `given`, or a logger that writes nothing.
inline std::shared_ptr<spdlog::logger> logger_or_none(std::shared_ptr<spdlog::logger> given) {
  if (given)
    return given;
  auto none = std::make_shared<spdlog::logger>("synod");
  none->set_level(spdlog::level::off);
  return none;
}

/// Each node and group logs under its own name, and therefore to a clone of the program's logger. spdlog has no event for a
/// change of the level, so the owner calls `follow_level` periodically. Thread-safe.
///
/// Bound: one logger for each name.
class named_loggers {
public:
  explicit named_loggers(std::shared_ptr<spdlog::logger> original) : original_{std::move(original)} {}

  std::shared_ptr<spdlog::logger> get(const std::string& name) {
    std::lock_guard guard{mutex_};
    auto& known = by_name_[name];
    if (!known)
      known = original_->name() == name ? original_ : original_->clone(name);
    return known;
  }

  void follow_level() {
    std::lock_guard guard{mutex_};
    for (auto& [name, clone] : by_name_)
      if (clone != original_)
        clone->set_level(original_->level());
  }

private:
  const std::shared_ptr<spdlog::logger> original_;
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<spdlog::logger>> by_name_;
};

} // namespace synod
