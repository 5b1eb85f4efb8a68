#include "synod/apps/simulation/plan/orders.hpp"

#include "synod/actors/role/machine/command_table.hpp"
#include "synod/actors/role/machine/machine_wrapper.hpp"

#include <sstream>
#include <utility>

namespace synod::simulation {

namespace {

class orders_machine : public machine_wrapper {
public:
  orders_machine(std::unique_ptr<state_machine> inner, orders_release release)
    : machine_wrapper{std::move(inner)}, release_{release} {
    auto inherited = machine_wrapper::traits().commands;
    commands_.assign(inherited.begin(), inherited.end());
    for (auto& command : commands_)
      command.since = 1;
    commands_.push_back({"total", 1, command_spec::read});
    commands_.push_back({"order.local", 1, command_spec::write});
    auto since = static_cast<uint16_t>(release.forgets_version ? 1 : 2);
    if (release.is_later)
      commands_.push_back({.name = "order", .arity = 2, .access = command_spec::write, .since = since});
  }

  machine_traits traits() override {
    auto all = machine_wrapper::traits();
    all.versions = version_range{1, commands_.back().since};
    all.commands = commands_;
    all.snapshot_format = release_.snapshot_format;
    return all;
  }

  void begin_batch(context& at) override {
    version_ = at.version;
    auto inner_at = for_inner(at);
    machine_wrapper::begin_batch(inner_at);
  }
  void apply(arguments command, reply result, context& at) override {
    count_ += counts();
    auto name = lower_case(command[0]);
    if (name == "order") {
      total_ += std::stoi(std::string{command[1]});
      result.integer(total_);
    } else if (name == "order.local") {
      total_ += release_.host_amount;
      result.status("OK");
    } else if (name == "total") {
      result.integer(total_);
    } else {
      auto inner_at = for_inner(at);
      machine_wrapper::apply(command, result, inner_at);
    }
  }
  void query(arguments command, reply result, const context& at) const override {
    if (lower_case(command[0]) == "total")
      result.integer(total_);
    else
      machine_wrapper::query(command, result, for_inner(at));
  }

  void restore(const chunk_reader& read, uint16_t version) override {
    version_ = version;
    std::istringstream first{read()};
    if (!(first >> total_) || (counts() && !(first >> count_)) || !first.eof())
      throw std::runtime_error{"the total does not have the format of version " + std::to_string(version)};
    machine_wrapper::restore(read, inner_newest_);
  }

private:
  context for_inner(context at) const {
    at.version = inner_newest_;
    return at;
  }
  bool counts() const { return version_ > 1; }
  std::optional<std::string> own_state() const override {
    return std::to_string(total_) + (counts() ? " " + std::to_string(count_) : "");
  }

  orders_release release_;
  uint16_t inner_newest_ = machine_wrapper::traits().supported_versions().newest;
  uint16_t version_ = 1;
  std::vector<command_spec> commands_;
  int64_t total_ = 0;
  uint64_t count_ = 0;
};

} // namespace

std::unique_ptr<state_machine> with_orders(std::unique_ptr<state_machine> inner, orders_release release) {
  return std::make_unique<orders_machine>(std::move(inner), release);
}

} // namespace synod::simulation
