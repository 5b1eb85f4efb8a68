#include "synod/actors/replica/failures/failure_advice.hpp"

#include "synod/actors/role/cluster.hpp"

#include <spdlog/fmt/fmt.h>

namespace synod::failure_advice {

namespace {

std::string names_of(const node_set& nodes, const configuration& members) {
  std::string names;
  for (auto node : nodes)
    names += (names.empty() ? "" : ", ") + name_or_id(node, &members);
  return (nodes.size() == 1 ? "node " : "nodes ") + names;
}

} // namespace

std::string for_standstill(const stuck_replica& replica) {
  auto& found = replica.found;
  auto& [id, cause] = found.subject;
  auto& members = replica.members.for_slot(id.slot);
  auto text = fmt::format("the replica of this node is stuck at the command '{}' ({}), which {} there", replica.command,
                          to_string(id), text_of(cause));
  auto seconds = std::chrono::ceil<std::chrono::seconds>(found.ends_at.value_or(replica.now) - replica.now).count();
  auto when = seconds > 0 ? fmt::format("in {} s", seconds) : "now";
  auto restore =
    fmt::format("stop all nodes and restore the cluster from their data directories with fail-slot={}, which gives up "
                "the command and the later ones of its slot, even if they were acknowledged",
                id.slot);
  if (found.performed_by)
    return fmt::format("{}; node {} has performed it, so it cannot fail; the replica {} {}; to try again at once, remove the "
                       "cause and restart the node; if no replica is left that can perform it, {}",
                       text, name_or_id(*found.performed_by, &replica.members.latest()),
                       found.ends_with_snapshot || !found.ends_at ? "skips it by fetching a snapshot" : "tries again", when,
                       restore);
  if (found.ends_at)
    text += ", and tries again " + when;
  if (cause == interruption_cause::STORAGE || cause == interruption_cause::DAMAGE)
    text += "; check the disk and its free space first";
  if (replica.is_running)
    text += "; it keeps running, and may still finish";
  if (!found.unable.empty())
    return fmt::format(
      "{}; the command cannot fail, because {}; correct the program or use a larger host; only if that is impossible, {}", text,
      found.past.empty()
        ? names_of(found.unable, members)
            + " may have performed it before its host went down, or its page of shared memory was lost"
        : names_of(found.past, members) + " got past it before a restart or a restore, so it may have been acknowledged",
      restore);
  if (found.missing.empty())
    return text + "; the command is about to fail";
  return fmt::format("{}; the command fails as soon as it has stopped all replicas, and {} not reported that; start missing "
                     "nodes with their data, and repair quarantined ones; if their data is lost, {}",
                     text, names_of(found.missing, members) + (found.missing.size() == 1 ? " has" : " have"), restore);
}

std::string for_following(slot_number slot, const configurations& members) {
  auto& of_slot = members.for_slot(slot);
  return fmt::format(
    "the replica of this node may perform slot {} only after another replica of that slot, and none has reported "
    "doing so; check {}",
    slot, names_of(of_slot.replicas(), of_slot));
}

std::string for_other_group() {
  return "the replica of this node waits while another group of its process repeats a command after a crash or a kill";
}

std::string for_missing_page(const std::string& why) {
  return fmt::format("the replica of this node cannot keep a page of shared memory ({}), so after a kill of its process, a "
                     "crashing command may need a restore; set RUNTIME_DIRECTORY to a directory on a tmpfs that "
                     "outlasts the process, with systemd by RuntimeDirectoryPreserve=yes, and restart the node",
                     why);
}

} // namespace synod::failure_advice
