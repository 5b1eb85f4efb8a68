// A state machine on disk, for scenarios and mutants. Its database is one file.
#pragma once

#include "synod/actors/role/machine/machine_attempt.hpp"
#include "synod/actors/role/machine/snapshot_source.hpp"
#include "synod/apps/library/machine.hpp"
#include "synod/apps/simulation/hosts/simulated_worker.hpp"

#include <fstream>
#include <sstream>

namespace synod::simulation::stored {

struct set_key {
  std::string key, value;
};
struct add {
  int64_t amount;
};
struct slow_add {
  int ms;
};
struct grow {
  uint32_t bytes;
};
struct refuse {};
struct total {};
struct scan {
  int ms;
};

/// See `workload::runaway_command`.
struct run_away {
  std::string key;
  bool is_endless;
};

/// What a story injects, and what it observes. The functions apply to the replica whose process runs.
struct counter_hooks {
  std::function<bool()> hangs = [] { return false; };
  std::function<bool()> finds_damage = [] { return false; };
  int scans = 0;
};
inline thread_local counter_hooks hooks;
/// For a mutant: the database stores each change at once.
inline thread_local bool saves_at_once = false;

/// Without `counter`'s storage, this is a state in memory that blocks.
struct figures {
  int64_t sum = 0;
  std::string filler;

  void apply(const set_key&) {}
  int64_t apply(const add& command) {
    if (hooks.hangs())
      simulated_worker::block(std::chrono::hours{1});
    return sum += command.amount;
  }
  int64_t apply(const slow_add& command) { return simulated_worker::block(std::chrono::milliseconds{command.ms}), ++sum; }
  int64_t apply(const grow& command) { return std::ssize(filler.append(command.bytes, 'x')); }
  int64_t query(const total&) const { return sum; }
  int64_t query(const scan& command) const {
    hooks.scans += simulated_worker::block(std::chrono::milliseconds{command.ms});
    return sum;
  }
};

class counter : public figures {
public:
  using figures::apply;
  int64_t apply(const add& command) {
    if (hooks.finds_damage())
      failure_ = {"a page is malformed (simulated)", true};
    figures::apply(command);
    if (saves_at_once)
      commit(std::string{mark_});
    return sum;
  }
  using figures::query;
  int64_t query(const total&) const {
    if (hooks.finds_damage())
      failure_ = {"a page is malformed (simulated)", true};
    return sum;
  }

  std::string open(const std::filesystem::path& directory) {
    std::ostringstream content;
    content << std::ifstream{file_ = directory / "counter"}.rdbuf();
    if (auto bytes = std::move(content).str(); !bytes.empty()) {
      encoding::reader from{bytes};
      mark_ = from.text();
      encoding::read<figures>(from, *this);
    }
    return mark_;
  }
  void commit(std::string_view mark) {
    encoding::writer to;
    to.text(mark_ = mark);
    std::ofstream{file_} << to.bytes << encoded();
  }
  std::optional<storage_failure> failure() const { return failure_; }
  storage_engine engine() const { return {"abacus", 1'000'000}; }

  std::unique_ptr<snapshot_source> begin_snapshot() { return std::make_unique<source>(encoded()); }
  void snapshot(const std::function<void(std::string_view)>& write) const { write(encoded()); }
  void restore(const std::function<std::string()>& read) {
    std::string bytes;
    for (std::string chunk; !(chunk = read()).empty();)
      bytes += chunk;
    encoding::reader from{bytes};
    encoding::read<figures>(from, *this);
  }

private:
  struct source : snapshot_source {
    explicit source(std::string all) : bytes{std::move(all)} {}
    output next() override {
      auto part = std::string_view{bytes}.substr(offset, 10'000);
      offset += part.size();
      return part.empty() ? output{end{}} : output{part};
    }
    uint64_t digest() const override { return hash_for_digest(bytes); }

    std::string bytes;
    size_t offset = 0;
  };

  std::string encoded() const {
    encoding::writer to;
    encoding::write<figures>(to, *this);
    return to.bytes;
  }

  std::filesystem::path file_;
  std::string mark_;
  mutable std::optional<storage_failure> failure_;
};

/// Has readers, and undoes a write after a second.
class stopping_counter : public counter {
public:
  using counter::apply;
  using counter::query;
  void apply(const refuse&) { throw std::runtime_error{"no"}; }
  void apply(const run_away& command, step& at) {
    using limit = machine_attempt::limit;
    at.emit(command);
    auto end = attempt_->now() + std::chrono::seconds{1};
    do
      ++sum;
    while (command.is_endless && !attempt_->should_stop(attempt_->now() >= end ? limit::time : limit::none));
  }
  int64_t query(const scan& command) const {
    for (int ms = 0; ms < command.ms && !(attempt_ && attempt_->should_stop()); ms += 10)
      simulated_worker::block(std::chrono::milliseconds{10});
    return sum;
  }

  std::string open(const std::filesystem::path& directory) { return counter::open(directory_ = directory); }
  void open_reader(const std::filesystem::path& directory, std::chrono::milliseconds) { open(directory); }
  std::unique_ptr<snapshot_source> begin_snapshot() {
    counter committed;
    committed.open(directory_);
    return committed.begin_snapshot();
  }
  void enclose(step& at, bool is_write, const std::function<void()>& command) {
    attempt_ = at.attempt;
    command();
    if (!is_write || !attempt_ || !attempt_->is_stopped())
      return;
    static_cast<figures&>(*this) = {};
    open(directory_);
    throw transaction_lost{std::make_exception_ptr(std::runtime_error{"it runs away"})};
  }

private:
  std::filesystem::path directory_;
  machine_attempt* attempt_ = nullptr;
};

template <class State>
machine<State> described() {
  hooks = {};
  return machine<State>("counter")
    .template command<set_key>("set")
    .template command<add>("add")
    .template command<slow_add>("slow-add")
    .template command<grow>("grow")
    .template command<total>("total")
    .template command<scan>("scan")
    .may_block();
}

} // namespace synod::simulation::stored
