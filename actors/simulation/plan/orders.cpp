#include "synod/actors/simulation/plan/orders.hpp"

#include "synod/actors/role/command_table.hpp"

#include <sstream>
#include <utility>

namespace synod::simulation {

namespace {

/// Puts one chunk before those of another snapshot.
class prefixed_snapshot : public snapshot_source {
public:
  prefixed_snapshot(std::string first, std::unique_ptr<snapshot_source> rest, uint32_t format)
    : first_{std::move(first)}, rest_{std::move(rest)}, format_{format} {}

  std::string_view next() override { return std::exchange(has_started_, true) ? rest_->next() : first_; }
  size_t held_bytes() const override { return rest_->held_bytes(); }
  uint64_t digest() const override { return hash_for_digest(first_, rest_->digest() + format_); }

private:
  std::string first_;
  std::unique_ptr<snapshot_source> rest_;
  uint32_t format_;
  bool has_started_ = false;
};

class orders_machine : public state_machine {
public:
  orders_machine(std::unique_ptr<state_machine> inner, orders_release release)
    : inner_{std::move(inner)},
      release_{release},
      inner_newest_{inner_->supported_versions().newest},
      commands_{inner_->commands().begin(), inner_->commands().end()} {
    commands_.push_back({"total", 1, command_spec::read});
    commands_.push_back({"order.local", 1, command_spec::write});
    auto since = static_cast<uint16_t>(release.forgets_version ? inner_newest_ : inner_newest_ + 1);
    if (release.is_later)
      commands_.push_back({.name = "order", .arity = 2, .access = command_spec::write, .since = since});
  }

  std::span<const command_spec> commands() const override { return commands_; }
  version_range supported_versions() const override {
    return {inner_->supported_versions().oldest, std::max(inner_newest_, commands_.back().since)};
  }
  std::string layout() const override { return inner_->layout(); }
  void use_version(uint16_t in_use) override {
    state_machine::use_version(in_use);
    inner_->use_version(std::min(in_use, inner_newest_));
  }
  void begin_batch(int64_t now, uint64_t sequence) override { inner_->begin_batch(now, sequence); }
  void use_session(uint64_t id) override { inner_->use_session(id); }
  void end_session(uint64_t id, std::optional<uint64_t> successor) override { inner_->end_session(id, successor); }
  void prefetch(std::span<const arguments> commands) const override { inner_->prefetch(commands); }
  void emit_to(notification_sink* sink) override { inner_->emit_to(sink); }
  std::optional<std::string> begin_transaction(const synod::operation& all) override { return inner_->begin_transaction(all); }
  std::optional<std::string> end_transaction() override { return inner_->end_transaction(); }
  uint64_t work() const override { return inner_->work(); }
  bool background_step() override { return inner_->background_step(); }

  void apply(arguments command, reply result) override {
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
      inner_->apply(command, result);
    }
  }
  void query(arguments command, reply result) const override {
    lower_case(command[0]) == "total" ? result.integer(total_) : inner_->query(command, result);
  }

  uint64_t version(std::string_view key) const override { return inner_->version(key); }
  std::optional<int64_t> next_deadline() const override { return inner_->next_deadline(); }
  void describe(status_entries& to) const override { inner_->describe(to); }
  bool is_full() const override { return inner_->is_full(); }
  memory_demand memory() const override { return inner_->memory(); }
  std::map<std::string, int64_t> changeable_options() const override { return inner_->changeable_options(); }

  void snapshot(const std::function<void(std::string_view)>& write) const override {
    write(first_chunk());
    inner_->snapshot(write);
  }
  std::unique_ptr<snapshot_source> begin_snapshot() override {
    return std::make_unique<prefixed_snapshot>(first_chunk(), inner_->begin_snapshot(), release_.snapshot_format);
  }
  uint32_t snapshot_format() const override { return release_.snapshot_format; }
  std::optional<std::string> restore(const std::function<std::string()>& read) override {
    std::istringstream first{read()};
    if (!(first >> total_) || (counts() && !(first >> count_)) || !first.eof())
      return "the total does not have the format of version " + std::to_string(version_in_use());
    return inner_->restore(read);
  }

private:
  bool counts() const { return version_in_use() > inner_newest_; }
  std::string first_chunk() const { return std::to_string(total_) + (counts() ? " " + std::to_string(count_) : ""); }

  std::unique_ptr<state_machine> inner_;
  orders_release release_;
  uint16_t inner_newest_;
  std::vector<command_spec> commands_;
  int64_t total_ = 0;
  uint64_t count_ = 0;
};

} // namespace

std::unique_ptr<state_machine> with_orders(std::unique_ptr<state_machine> inner, orders_release release) {
  return std::make_unique<orders_machine>(std::move(inner), release);
}

} // namespace synod::simulation
