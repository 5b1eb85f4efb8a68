// A learner that logs each attempt to move money from one account, also if the bank refuses it.
#include "bank.hpp"

#include <synod/role.hpp>
#include <synod/state_machine.hpp>

namespace bank {

class auditor : public synod::learner<> {
  void on_decision(const synod::decision& decided) override {
    for (auto& command : decided.commands) {
      auto& words = command.words;
      if (words.size() != 4 || synod::lower_case(words[0]) != "bank.move" || words[1] != options().text("account"))
        continue;
      ++attempts_;
      log().info("audit: slot={} session={} number={}", decided.slot, command.session, command.number);
    }
  }

  void on_gap(uint64_t first_slot, uint64_t end_slot) override {
    log().info("audit: the slots {} to {} were not examined", first_slot, end_slot - 1);
  }

  void describe(synod::status_entries& to) const override { to.counter("attempts", attempts_, "Decided moves from the account"); }

  int64_t attempts_ = 0;
};

void add_auditor(synod::registry& known) {
  known.add(synod::role_of<auditor>("auditor", "logs the moves from one account")
              .option({"account", synod::option_spec::kind::text, "anna", "the account to audit"}));
}

} // namespace bank
