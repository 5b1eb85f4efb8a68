#include "synod/messages/interruption.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

std::string to_string(const operation_id& id) {
  return fmt::format("slot={} request={} index={}", id.slot, id.request, id.index);
}

const char* text_of(interruption_cause cause) {
  switch (cause) {
    case interruption_cause::STORAGE:
      return "has filled the disk or caused a database error";
    case interruption_cause::DAMAGE:
      return "has found the database damaged";
    case interruption_cause::MEMORY:
      return "has run out of memory";
    case interruption_cause::TIME_LIMIT:
      return "has exceeded its time limit";
    case interruption_cause::WRITE_TIME:
      return "has exceeded max_write_time, or its own limit from allow_time";
    case interruption_cause::DISK_SPACE:
      return "has used a third of the free disk space";
    default:
      return "has crashed";
  }
}

const failed_operation* slot_failures::find(const operation_id& id) const {
  if (all_.size() == max_size && id.slot == slot() && id > all_.back().operation)
    return &all_.back();
  auto found = std::ranges::find(all_, id, &failed_operation::operation);
  return found == all_.end() ? nullptr : &*found;
}

std::string slot_failures::error_of(const operation_id& id) const {
  auto* failed = find(id);
  if (!failed)
    return {};
  if (failed->operation != id)
    return fmt::format("TRYAGAIN {} earlier commands of its batch have stopped every replica: the command was not performed",
                       max_size);
  return fmt::format("{}the command {} on every replica, and has had no effect; do not send it again", interrupted_prefix,
                     text_of(failed->cause));
}

slot_failures slot_failures::of(capnp::List<schema::Failure>::Reader list) {
  slot_failures found;
  for (auto entry : list) {
    auto id = operation_id::of(entry.getOperation());
    if (found.empty() || (id.slot == found.slot() && id > found.all_.back().operation && found.all_.size() < max_size))
      found.add({id, entry.getCause()});
  }
  return found;
}

void slot_failures::write(capnp::List<schema::Failure>::Builder list) const {
  for (unsigned i = 0; i < list.size(); ++i) {
    all_[i].operation.write(list[i].initOperation());
    list[i].setCause(all_[i].cause);
  }
}

} // namespace synod
