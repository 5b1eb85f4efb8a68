// The base of a state machine that adds something to another one.
#pragma once

#include "synod/actors/role/machine/state_machine.hpp"

namespace synod {

/// Passes every call on to the inner state machine, and offers its optional interfaces. A derived class overrides only what it
/// changes.
class machine_wrapper : public state_machine {
public:
  explicit machine_wrapper(std::unique_ptr<state_machine> inner) : inner_{std::move(inner)} {}

  machine_traits traits() override { return inner_->traits(); }
  void apply(arguments command, reply result, context& at) override { inner_->apply(command, result, at); }
  void query(arguments command, reply result, const context& at) const override { inner_->query(command, result, at); }
  /// Override `own_state` instead, which `begin_snapshot` includes too.
  void snapshot(const chunk_writer& write) const final;
  void restore(const chunk_reader& read, uint16_t version) override { inner_->restore(read, version); }
  std::unique_ptr<snapshot_source> begin_snapshot() override;
  void begin_batch(context& at) override { inner_->begin_batch(at); }
  void describe(status_entries& to) const override { inner_->describe(to); }

protected:
  /// Returns the wrapper's own state, or `nullopt` if it has none. The state is the first chunk of each snapshot, so override
  /// `restore` too: call `read` once, and then `machine_wrapper::restore`.
  virtual std::optional<std::string> own_state() const { return std::nullopt; }

private:
  std::unique_ptr<state_machine> inner_;
};

} // namespace synod
