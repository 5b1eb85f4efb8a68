// Limits the work of a command or transaction, equally on every replica.
#pragma once

#include "synod/actors/redis/protocol/store_contract.hpp"
#include "synod/actors/role/simulator_hooks.hpp"
#include "synod/actors/role/state_machine.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace synod::redis {

/// Prices in the units of `machine_work::work`. They decide which commands fail, so changing one needs a new version of the
/// state machine.
namespace cost {
constexpr uint64_t byte = 1;
constexpr uint64_t pattern_byte = 8; ///< matching it with one byte of a text
constexpr uint64_t empty_shard = 8;
constexpr uint64_t step = 32;      ///< visiting the next item
constexpr uint64_t argument = 256; ///< includes looking up a key
constexpr uint64_t search = 512;   ///< finding, inserting or erasing one item of a tree
constexpr uint64_t reply_byte = 4;
constexpr uint64_t reply_element = 48 * reply_byte;
} // namespace cost

/// The work that a command, script or transaction may still do. `limit` also keeps a reply below `reply_limit_bytes`, so that a
/// command never removes elements that it cannot return.
class work_budget {
public:
  static constexpr uint64_t limit = reply_limit_bytes * cost::reply_byte;
  static constexpr uint64_t reply_discount = 4; ///< a divisor
  static constexpr const char* exceeded_error = "ERR the command exceeds the work limit; read or change fewer elements at once";
  static constexpr const char* transaction_error =
    "ERR the script or transaction exceeds the work limit; split it, or raise synod-script-limit";
  static constexpr const char* penalty_error = "ERR the script has recently exceeded a limit, and gets only a hundredth of the "
                                               "work limit for a while; split it, or raise synod-script-limit";

  /// Starts the budget of the next command. Before the first call, the work is only counted.
  void renew() {
    left_ = limit;
    spare_left_ = limit / 8;
  }

  /// Starts a budget of `units` for a script or transaction, which pauses from time to time.
  void begin_transaction(uint64_t units) {
    renew();
    left_ = units;
    pause_at_ = total_ + work_between_pauses;
    ++transactions_;
    script_.clear();
  }
  void end_transaction() {
    pause_at_ = never;
    has_reply_discount_ = false;
  }
  /// Identifies the current script or transaction.
  uint64_t transactions() const { return transactions_; }
  /// Calls `perform` with a budget of at most `limit`, because a command cannot pause. The reply of a read has a discount, since
  /// it stays in the process or is limited separately.
  void limit_command(bool is_read, auto perform) {
    reserved_ = left_ - std::min(left_, limit);
    left_ -= reserved_;
    has_reply_discount_ = is_read;
    perform();
    has_reply_discount_ = false;
    left_ += std::exchange(reserved_, 0);
  }
  /// Calls `perform` with a budget of at most `units`. Returns the units that it has used.
  uint64_t limit_script(std::string_view sha, uint64_t units, auto perform) {
    script_ = sha;
    withheld_ = left_ - std::min(left_, units);
    left_ -= withheld_;
    KJ_DEFER(left_ += std::exchange(withheld_, 0));
    auto before = left_;
    perform();
    return before - left_;
  }
  /// Returns the error for a script or transaction that has used up its budget.
  const char* limit_error() const { return withheld_ > 0 ? penalty_error : transaction_error; }
  bool is_pause_due() const { return total_ >= pause_at_; }
  /// Call only between two commands, because a snapshot reads the store during the pause.
  void pause_if_due() {
    if (!is_pause_due())
      return;
    pause_at_ = total_ + work_between_pauses;
    machine_context::pause(script_.empty() ? "a transaction" : "script " + script_);
  }

  /// Pays for `count` times `price`. Throws `refusal` if the rest of the budget is too small.
  void spend(uint64_t count, uint64_t price) {
    uint64_t units = 0;
    if (!try_spend(__builtin_mul_overflow(count, price, &units) ? UINT64_MAX : units))
      refuse_at_limit(pause_at_ == never || reserved_ > 0 ? exceeded_error : limit_error());
  }
  /// Like `spend`, but returns false instead of throwing.
  bool try_spend(uint64_t units) {
    auto is_paid = try_deduct(units);
    total_ += is_paid ? units : 0;
    return is_paid;
  }
  /// Like `try_spend`, for work that other replicas may have to do, but not this one.
  bool try_deduct(uint64_t units) {
    auto is_paid = units <= left_;
    left_ = is_paid ? left_ - units : 0;
    return is_paid;
  }
  /// Pays for a reply with this number of elements and this much content.
  void spend_on_reply(uint64_t elements, uint64_t bytes) {
    auto units = elements * cost::reply_element + bytes * cost::reply_byte;
    spend(has_reply_discount_ ? units / reply_discount : units, 1);
  }
  uint64_t left() const { return left_; }

  /// A second budget, for work that a command can leave out instead of failing. Requires `units <= spare_left()`.
  void spend_spare(uint64_t units) {
    spare_left_ -= units;
    total_ += units;
  }
  uint64_t spare_left() const { return spare_left_; }

  /// Counts work that must not make a command fail, for example because it differs between replicas.
  void count(uint64_t units) { total_ += units; }
  uint64_t total() const { return total_; }

private:
  static constexpr auto& work_between_pauses = shrinkable<"store: work between pauses", machine_work::work_per_turn, 2000>();
  static constexpr uint64_t never = UINT64_MAX;

  uint64_t left_ = UINT64_MAX;
  uint64_t spare_left_ = 0;
  uint64_t total_ = 0;
  uint64_t pause_at_ = never; // a value of `total_`
  uint64_t reserved_ = 0;     // for the later commands of the transaction
  uint64_t withheld_ = 0;     // the part of the budget that a script with a penalty must not use
  std::string script_;        // the SHA-1 of the transaction's latest script, if any
  bool has_reply_discount_ = false;
  uint64_t transactions_ = 0;
};

} // namespace synod::redis
