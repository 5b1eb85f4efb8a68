#include "synod/apps/simulation/checks/snapshot_check.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/simulation/checks/reference.hpp"

namespace synod::simulation {

std::vector<snapshot_check::part> snapshot_check::parts_of(const replicated_state& state) {
  return {{"slot_out", state.slot_out},
          {"the log time", static_cast<uint64_t>(state.log_time)},
          {"the version in use", hash_for_digest(to_string(state.version))},
          {"the hash key", state.key_for_hashes.low ^ state.key_for_hashes.high},
          {"the configuration", state.members.latest().number() << 32 ^ state.members.latest_from()},
          {"the state machine", digest(*state.machine)},
          {"the table of sessions", digest(state.sessions) + static_cast<uint64_t>(state.sessions.expired_at())},
          {"the number of failed commands", state.commands_failed},
          {"the log of notifications", state.notifications.digest()},
          {"the table of singletons", state.singletons.digest()}};
}

void snapshot_check::on_begin(const replica& role) {
  if (role.performed().undone()) // The receiver compares this export of an earlier commit with the reference.
    expected_[role.parts().snapshots.slot_in_progress().value_or(0)] = {};
  else
    expected_[role.slot_out()] = parts_of(role.performed().state());
}

std::optional<std::string> snapshot_check::verify(const replica& role, disk& files, const machine_factory& make_machine) {
  if (std::exchange(verified_, role.parts().snapshots.taken()) == role.parts().snapshots.taken())
    return std::nullopt;
  auto slot_out = role.parts().snapshots.last_digest().slot_out;
  expected_.erase(expected_.begin(), expected_.lower_bound(slot_out));
  auto& options = role.parts().limits.snapshots;
  replicated_state restored{make_machine(), session_table{0}};
  if (auto read = restore_snapshot(files, snapshot_path(options.directory, slot_out), options.origin, restored); !read)
    return text_of(read.error());
  auto found = parts_of(restored);
  for (size_t i = 0; i < expected_.at(slot_out).size(); ++i)
    if (found[i].digest != expected_.at(slot_out)[i].digest)
      return fmt::format(
        "after a restore, {} differs from that before slot {}; check that the snapshot contains the whole state, "
        "and no later change",
        found[i].name, slot_out);
  return std::nullopt;
}

} // namespace synod::simulation
