// A worker without a thread, and a database without files.
#pragma once

#include "string_machine.hpp"

#include "synod/actors/role/hosting/worker.hpp"
#include "synod/actors/role/machine/machine_storage.hpp"
#include "synod/actors/role/machine/machine_wrapper.hpp"
#include "synod/actors/role/running/fiber.hpp"

namespace synod::test {

/// A task pauses in `fiber::pause`. With `is_slow`, it also pauses after its first blocking call.
class fiber_worker : public worker {
public:
  explicit fiber_worker(bool is_slow) : is_slow_{is_slow} {}

  void start(std::function<void()> task) override {
    pauses_ = is_slow_;
    stack_.start(std::move(task));
  }
  void resume() override { stack_.resume(); }
  void finish() override { stack_.abandon(); }
  bool is_paused() const override { return stack_.is_paused(); }
  void leave() override {}
  void enter() override {
    if (std::exchange(pauses_, false))
      fiber::pause();
  }

private:
  fiber stack_;
  bool is_slow_;
  bool pauses_ = false;
};

struct empty_database : machine_wrapper, machine_storage {
  empty_database() : machine_wrapper{std::make_unique<string_machine>()} {}

  machine_traits traits() override {
    auto all = machine_wrapper::traits();
    all.storage = this;
    return all;
  }
  std::string open(const std::filesystem::path&) override { return {}; }
  void commit(std::string_view) override {}
  void close() override {}
  std::optional<storage_failure> failure() const override { return std::nullopt; }
};

} // namespace synod::test
