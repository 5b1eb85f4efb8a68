// All commands that a gateway knows, by name.
#pragma once

#include "synod/actors/gateway/resp.hpp"
#include "synod/actors/role/internal/user_table.hpp"
#include "synod/actors/role/redis_text.hpp"
#include "synod/actors/role/state_machine.hpp"

#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace synod {

struct local_context;

/// Answers a command without the replicas.
using local_function = void (*)(local_context& of, arguments args, resp::writer out);

struct gateway_command {
  enum class kind : uint8_t {
    machine, ///< performed by the state machine
    local,   ///< answered by the gateway; a transaction queues it like one of the machine's
    at_once, ///< answered by the gateway, within MULTI too
    info,    ///< answered by both, if the state machine has a command of this name; otherwise `local`
    watch,   ///< the connection asks the replica for versions
    exec,    ///< the connection submits what was queued
  };

  /// The requirement in a cluster with users. Commands of the state machine also need the right to read or to write.
  enum class requirement : uint8_t { nothing, login, admin };

  command_spec spec;
  kind how = kind::machine;
  local_function answer = nullptr; ///< of `local`, `at_once` and `info`
  /// Its subcommands, each with its whole name: "client|id".
  std::span<const gateway_command> (*subcommands)() = nullptr;
  requirement needs = requirement::login;

  bool is_permitted(const user_rights& rights) const {
    if (how == kind::machine || how == kind::watch)
      return spec.access == command_spec::write ? rights.write : rights.read;
    return needs != requirement::admin || rights.admin;
  }
};

/// The gateway's own commands and the state machine's; of two with one name the gateway's. Names and texts are not copied.
class command_table {
public:
  struct found {
    const gateway_command* command; ///< the subcommand, where there are some; null: there is none
    std::string error;              ///< empty: it may be performed
  };

  command_table(std::span<const gateway_command> own, std::span<const command_spec> of_machine);
  command_table(const command_table&) = delete; // It points into itself.
  command_table& operator=(const command_table&) = delete;

  /// What these arguments ask for, and whether they are as many as it takes.
  found look_up(arguments args) const;
  /// The same, whatever their number; null: there is none.
  const gateway_command* find(arguments args) const;
  /// Null: there is none. `name` in any case, and of a subcommand with that of its command: "client|id".
  const gateway_command* find(std::string_view name) const;

  // In the order of names.
  auto begin() const { return all_.begin(); }
  auto end() const { return all_.end(); }
  size_t size() const { return all_.size(); }

private:
  std::vector<gateway_command> all_;
  std::unordered_map<std::string_view, const gateway_command*> by_name_;
  std::unordered_map<std::string_view, const gateway_command*> subcommands_; // by the whole name
};

} // namespace synod
