// A state machine together with its traits.
#pragma once

#include "synod/actors/role/machine/state_machine.hpp"

namespace synod {

/// Owns a state machine, and reads its traits once. Calls the optional interfaces, and has a default for each missing one.
class machine_handle {
public:
  machine_handle() = default;
  template <class Machine>
  machine_handle(std::unique_ptr<Machine> machine) : machine_{std::move(machine)}, traits_{machine_->traits()} {}

  state_machine* operator->() { return machine_.get(); }
  const state_machine* operator->() const { return machine_.get(); }
  const state_machine& operator*() const { return *machine_; }
  const state_machine* get() const { return machine_.get(); }
  const machine_traits& traits() const { return traits_; }
  /// Returns a handle for a state whose state machine is never called.
  machine_handle only_traits() const {
    machine_handle empty;
    empty.traits_ = traits_;
    return empty;
  }
  std::unique_ptr<state_machine> release() && { return std::move(machine_); }

  std::optional<std::string> begin_transaction(const operation& all) {
    return traits_.transactions ? traits_.transactions->begin_transaction(all) : std::nullopt;
  }
  std::optional<std::string> end_transaction() {
    return traits_.transactions ? traits_.transactions->end_transaction() : std::nullopt;
  }
  uint64_t version(std::string_view key) const { return traits_.transactions ? traits_.transactions->version(key) : no_versions; }

  std::optional<int64_t> next_deadline() const { return traits_.expiry ? traits_.expiry->next_deadline() : std::nullopt; }
  void end_session(uint64_t id, std::optional<uint64_t> successor, machine_context at) {
    if (traits_.expiry)
      traits_.expiry->end_session(id, successor, at);
  }

  uint64_t work() const { return traits_.work ? traits_.work->work() : 0; }
  void prefetch(std::span<const arguments> commands) const {
    if (traits_.work)
      traits_.work->prefetch(commands);
  }
  bool background_step() { return traits_.work && traits_.work->background_step(); }

  bool is_full() const { return traits_.limits && traits_.limits->is_full(); }
  memory_demand memory() const { return traits_.limits ? traits_.limits->memory() : memory_demand{}; }
  std::map<std::string, int64_t> changeable_options() const {
    return traits_.limits ? traits_.limits->changeable_options() : std::map<std::string, int64_t>{};
  }

  /// Does nothing if `memory_bytes` is 0.
  void fit_into(uint64_t memory_bytes) {
    if (traits_.limits && memory_bytes > 0)
      traits_.limits->fit_into(memory_bytes);
  }

  /// Does nothing if the key is not set.
  void use_hash_key(hash_key key) {
    if (traits_.hashing && key.is_set())
      traits_.hashing->use_hash_key(key);
  }

private:
  static constexpr uint64_t no_versions = UINT64_MAX - 1; // Logs may contain this number as a watched version.

  std::unique_ptr<state_machine> machine_;
  machine_traits traits_;
};

} // namespace synod
