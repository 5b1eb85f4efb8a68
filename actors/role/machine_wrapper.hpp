// The base of a state machine that adds something to another one.
#pragma once

#include "synod/actors/role/state_machine.hpp"

namespace synod {

/// Passes every call on to the inner state machine, and offers its optional interfaces. A derived class overrides only what it
/// changes. A wrapper with state of its own overrides `snapshot`, `begin_snapshot` and `restore` together.
class machine_wrapper : public state_machine {
public:
  explicit machine_wrapper(std::unique_ptr<state_machine> inner) : inner_{std::move(inner)} {}

  machine_traits traits() override { return inner_->traits(); }
  void apply(arguments command, reply result, context& at) override { inner_->apply(command, result, at); }
  void query(arguments command, reply result, const context& at) const override { inner_->query(command, result, at); }
  void snapshot(const chunk_writer& write) const override { inner_->snapshot(write); }
  void restore(const chunk_reader& read, uint16_t version) override { inner_->restore(read, version); }
  std::unique_ptr<snapshot_source> begin_snapshot() override { return inner_->begin_snapshot(); }
  void begin_batch(context& at) override { inner_->begin_batch(at); }
  void describe(status_entries& to) const override { inner_->describe(to); }

private:
  std::unique_ptr<state_machine> inner_;
};

} // namespace synod
