#include "synod/actors/role/diagnostics/log_throttle.hpp"

#include <utility>

namespace synod {

void log_throttle::log(std::string_view kind, std::string text, time_point now) {
  auto& of = kinds_[std::string{kinds_.size() < max_kinds || kinds_.contains(kind) ? kind : ""}];
  ++of.unwritten;
  of.last = std::move(text);
  if (now >= of.next)
    write(of, now);
}

void log_throttle::flush(time_point now) {
  for (auto& [kind, of] : kinds_)
    if (now >= of.next && of.unwritten > 0)
      write(of, now);
  std::erase_if(kinds_, [&](auto& entry) { return now >= entry.second.next; });
}

void log_throttle::write(history& of, time_point now) {
  of.next = now + interval;
  auto others = std::exchange(of.unwritten, 0) - 1;
  write_(others == 0 ? of.last : of.last + "; similar messages were suppressed: count=" + std::to_string(others));
}

} // namespace synod
