// bank-sim: synod-sim for the bank and its roles.
#include "bank.hpp"

#include <synod/gateway.hpp>
#include <synod/simulation.hpp>
#include <synod/state_machine.hpp>

namespace {

using synod::simulation::issued_command;
using synod::simulation::random_stream;

constexpr const char* accounts[] = {"anna", "bert", "cleo", "dora", "emil"};

std::vector<std::string> next(random_stream& random, uint32_t) {
  auto account = [&] { return std::string{accounts[random.below(std::size(accounts))]}; };
  auto amount = [&] { return std::to_string(random.between(0, 100)); };
  switch (random.below(5)) {
    case 0:
      return {"BANK.OPEN", account(), amount()};
    case 1:
      return {"BANK.BALANCE", account()};
    case 2:
      return {"BANK.TOTAL"};
    default:
      return {"BANK.MOVE", account(), account(), amount()};
  }
}

/// The total must equal the opening amounts. A BANK.OPEN without a reply may or may not have been performed.
std::optional<std::string> check(const synod::state_machine& bank, std::span<const issued_command> all) {
  int64_t min_total = 0, max_total = 0, total = 0;
  for (auto& command : all)
    if (command.command[0] == "BANK.OPEN") {
      auto amount = std::stoll(command.command[2]);
      min_total += command.reply == "OK" ? amount : 0;
      max_total += command.reply == "OK" || !command.reply ? amount : 0;
    }
  bank.snapshot([&](std::string_view account) { total += std::stoll(std::string{account}); });
  if (total < min_total || total > max_total)
    return "accounts were opened with " + std::to_string(min_total) + " to " + std::to_string(max_total) + ", they hold "
           + std::to_string(total);
  return std::nullopt;
}

} // namespace

int main(int argc, char** argv) {
  auto known = synod::with_gateway();
  bank::add_machine(known);
  bank::add_auditor(known);
  bank::add_offices(known);
  return synod::simulation::run_simulator(
    known, {"bank", {{"max-amount", "1000"}}, {"auditor", "head-office", "branch"}, next, check}, argc, argv);
}
