#include "bank.hpp"

#include <synod/state_machine.hpp>

#include <charconv>
#include <map>

namespace bank {

namespace {

/// Commands: BANK.OPEN account amount; BANK.MOVE from to amount; BANK.BALANCE account; BANK.TOTAL.
class machine : public synod::state_machine {
public:
  explicit machine(int64_t max_amount) : max_amount_{max_amount} {}

  synod::machine_traits traits() override {
    using synod::command_spec;
    static constexpr command_spec all[] = {
      {"bank.open", 3, command_spec::write, 1, 1, 1},
      {"bank.move", 4, command_spec::write, 1, 2, 1},
      {"bank.balance", 2, command_spec::read, 1, 1, 1},
      {"bank.total", 1, command_spec::read},
    };
    return {.commands = all};
  }

  void apply(synod::arguments command, synod::reply result, context& at) override {
    auto amount = number(command.back());
    if (command.size() < 3 || !amount || *amount < 0 || *amount > max_amount_)
      return query(command, result, at);
    if (command.size() == 3) {
      auto fresh = accounts_.try_emplace(std::string{command[1]}, *amount).second;
      return fresh ? result.status("OK") : result.error("ERR the account exists");
    }
    auto from = accounts_.find(command[1]), to = accounts_.find(command[2]);
    if (from == accounts_.end() || to == accounts_.end())
      return result.error("ERR no such account");
    if (from->second < *amount)
      return result.error("ERR not enough money");
    from->second -= *amount;
    to->second += *amount;
    result.integer(from->second);
  }

  void query(synod::arguments command, synod::reply result, const context&) const override {
    if (command.size() == 1) {
      int64_t total = 0;
      for (auto& [name, amount] : accounts_)
        total += amount;
      return result.integer(total);
    }
    if (command.size() != 2)
      return result.error("ERR the amount is not a number from 0 to " + std::to_string(max_amount_));
    auto found = accounts_.find(command[1]);
    if (found == accounts_.end())
      result.nil();
    else
      result.integer(found->second);
  }

  void describe(synod::status_entries& to) const override { to.gauge("accounts", accounts_.size(), "Open accounts"); }

  void snapshot(const chunk_writer& write) const override {
    for (auto& [name, amount] : accounts_)
      write(std::to_string(amount) + " " + name);
  }

  void restore(const chunk_reader& read, uint16_t) override {
    accounts_.clear();
    for (auto chunk = read(); !chunk.empty(); chunk = read()) {
      auto space = chunk.find(' ');
      auto amount = number(std::string_view{chunk}.substr(0, space));
      if (space == std::string::npos || !amount)
        throw std::runtime_error{"an account is not AMOUNT NAME"};
      accounts_[chunk.substr(space + 1)] = *amount;
    }
  }

private:
  static std::optional<int64_t> number(std::string_view text) {
    int64_t value = 0;
    auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), value);
    return failure == std::errc{} && end == text.data() + text.size() ? std::optional{value} : std::nullopt;
  }

  int64_t max_amount_;
  std::map<std::string, int64_t, std::less<>> accounts_;
};

} // namespace

void add_machine(synod::registry& known) {
  using kind = synod::option_spec::kind;
  known.add(synod::state_machine_definition{
    "bank",
    "accounts that never go below zero",
    {{"max-amount", kind::number, "1000000", "largest amount", 1}},
    [](const synod::option_values& options, uint64_t) { return std::make_unique<machine>(options.number("max-amount")); }});
}

} // namespace bank
