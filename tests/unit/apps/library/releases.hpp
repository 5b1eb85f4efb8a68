// Releases of a state machine that differ in one struct.
#pragma once

#include "synod/apps/library/machine.hpp"

namespace synod::releases {

struct account {
  static constexpr auto notification_name = "account";
  int64_t balance = 0, debt = 0;
};
struct swapped {
  static constexpr auto notification_name = "account";
  int64_t debt = 0, balance = 0;
};
struct extended {
  static constexpr auto notification_name = "account";
  int64_t balance = 0, debt = 0, limit = 500;
};
struct list {};

template <class Account>
struct ledger {
  std::vector<Account> all;

  void apply(const Account& opened, step& at) { at.emit(all.emplace_back(opened)); }
  void apply(const std::vector<Account>& replaced) { all = replaced; }
  std::vector<Account> query(list) const { return all; }
};

template <class Account>
auto with() {
  return machine<ledger<Account>>("ledger")
    .template command<Account>("open")
    .template command<std::vector<Account>>("replace")
    .template command<list>("list")
    .template notification<Account>();
}

inline auto second_release() {
  return with<extended>().field<extended>("limit", since{2});
}

} // namespace synod::releases
