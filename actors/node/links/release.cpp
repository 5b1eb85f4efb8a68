#include "synod/actors/node/links/release.hpp"

#include "synod/actors/role/machine/layout.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

namespace synod {

release::release(const machine_traits& machine)
  : newest_{rules_versions.newest, machine.supported_versions().newest},
    engine_{machine.engine.version},
    layout_{machine.layout} {
  constexpr const char* kinds[] = {"read", "write", "timed"}; // Peers compare these texts, so they must never change.
  for (auto& command : machine.commands)
    commands_.emplace(fmt::format("{}, arity {}, {}{}{}", command.name, command.arity, kinds[command.access],
                                  command.shape ? ", " : "", command.shape ? command.shape : ""),
                      command.since);
}

void release::write(schema::Hello::Builder hello) const {
  newest_.write(hello);
  hello.setEngineVersion(engine_);
  if (!layout_.empty())
    hello.setLayout(layout_);
  auto list = hello.initCommands(static_cast<unsigned>(commands_.size()));
  unsigned i = 0;
  for (auto& [description, since] : commands_) {
    list[i].setDescription(description);
    list[i++].setSince(since);
  }
}

std::optional<std::string> check_release(schema::Hello::Reader hello) {
  if (hello.getRules() != 1) // Each later release supports newer rules, whichever are in use.
    return std::nullopt;
  return fmt::format("node {} runs release 1.0, which cannot work with release {}: upgrade all nodes to 1.1.0 first, or stop all "
                     "of them before the upgrade",
                     hello.getNode().cStr(), release_version);
}

std::optional<std::string> release::conflict_with(schema::Hello::Reader hello) const {
  if (auto problem = check_release(hello))
    return problem;
  if (auto problem = layout_conflict(layout_, hello.getLayout().cStr(), "the peer", layout::scope::all))
    return problem;
  auto is_same = [](auto& own, auto other) {
    return own.first == other.getDescription().cStr() && own.second == other.getSince();
  };
  if (auto listed = hello.getCommands();
      listed.size() == commands_.size() && std::equal(commands_.begin(), commands_.end(), listed.begin(), is_same))
    return std::nullopt; // the usual case, which needs no second set
  command_set of_peer;
  for (auto command : hello.getCommands())
    of_peer.emplace(command.getDescription().cStr(), command.getSince());
  auto common = std::min(newest_.machine, hello.getMachineVersion());
  auto first_extra = [common](const command_set& all, const command_set& others) -> std::optional<std::string> {
    auto found = std::find_if(all.begin(), all.end(), [&](auto& row) { return row.second <= common && !others.contains(row); });
    return found == all.end() ? std::nullopt : std::optional{fmt::format("{}, since version {}", found->first, found->second)};
  };
  auto here = first_extra(commands_, of_peer), there = first_extra(of_peer, commands_);
  if (!here && !there)
    return std::nullopt;
  return fmt::format("the programs have different commands in version {} of the state machine: local=\"{}\" peer=\"{}\"; a new "
                     "command needs a new version, and a released command must not change",
                     common, here.value_or("(none)"), there.value_or("(none)"));
}

} // namespace synod
