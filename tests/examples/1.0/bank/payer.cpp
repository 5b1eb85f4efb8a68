// A standing order: a role that calls a state machine without types.
#include "bank.hpp"

#include <synod/role.hpp>

namespace bank {

/// Pays the same amount after each interval. The client retries until it gets a reply, and each payment is performed once.
class payer : public synod::role<> {
  void on_start() override { pay_later(); }

  void pay_later() {
    after(options().duration("interval"), [this] { pay(); });
  }

  void pay() {
    auto on_paid = [this](const synod::reply_value&) {
      ++paid_;
      pay_later();
    };
    auto on_error = [this](const synod::error& why) {
      ++(dynamic_cast<const synod::outcome_unknown*>(&why) ? unknown_ : refused_);
      pay_later();
    };
    auto amount = std::to_string(options().number("amount"));
    client()
      .call_words({"BANK.MOVE", options().text("from"), options().text("to"), amount}, synod::no_timeout)
      .then(on_paid, on_error);
  }

  void describe(synod::status_entries& to) const override {
    to.counter("paid", paid_, "Payments that were performed")
      .counter("refused", refused_, "Payments that were not performed")
      .counter("unknown", unknown_, "Payments without a known outcome");
  }

  int64_t paid_ = 0;
  int64_t refused_ = 0;
  int64_t unknown_ = 0; // the session expired before the reply arrived
};

void add_payer(synod::registry& known) {
  using kind = synod::option_spec::kind;
  known.add(synod::role_of<payer>("payer", "a standing order")
              .option({"from", kind::text, "rent", "account"})
              .option({"to", kind::text, "landlord", "account"})
              .option({"amount", kind::number, "1", "of each payment", 0})
              .option({"interval", kind::duration, "100ms", "between payments", 1}));
}

} // namespace bank
