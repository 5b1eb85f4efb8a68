// Limits the work of a command or transaction, equally on every replica.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/actors/role/running/fiber.hpp"
#include "synod/apps/store/protocol/store_contract.hpp"
#include "synod/apps/store/state/store_limits.hpp"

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
/// For `work_budget::hold`: the memory of an element in a temporary list, including the space for sorting it.
constexpr uint64_t listed_element_bytes = 64;
} // namespace cost

/// The work that a command, script or transaction may still do. `limit` also keeps a reply below `reply_limit_bytes`, so that a
/// command never removes elements that it cannot return.
///
/// A *long command* scans, trims or combines whole collections. It has the budget of a script, and pauses in `spend` and
/// `advance`. It pays before its first change, like any command, so it needs no undo log. Its reply still has `limit`.
class work_budget {
public:
  static constexpr uint64_t limit = reply_limit_bytes * cost::reply_byte;
  static constexpr uint64_t reply_discount = 4; ///< a divisor
  static constexpr const char* exceeded_error = "ERR the command exceeds the work limit; read or change fewer elements at once";
  static constexpr const char* long_command_error =
    "ERR the command exceeds the work limit; read or change fewer elements at once, or raise synod-script-limit";
  static constexpr const char* memory_error =
    "ERR the command exceeds the memory limit; combine fewer elements at once, or raise synod-script-memory";
  static constexpr const char* transaction_error =
    "ERR the script or transaction exceeds the work limit; split it, or raise synod-script-limit";
  static constexpr const char* restricted_error =
    "TRYAGAIN a script, transaction or long command has recently failed at its limit, so all of them get only a hundredth of "
    "synod-script-limit for some seconds";

  /// While the budget is restricted, scripts, transactions and long commands start with a hundredth of their work limit.
  void set_restricted(bool is_restricted) { is_restricted_ = is_restricted; }
  uint64_t share_of(uint64_t units) const { return is_restricted_ ? units / 100 : units; }

  /// Starts the budget of the next command. Before the first call, the work is only counted.
  void renew() {
    left_ = limit;
    spare_left_ = limit / 8;
    forfeited_ = 0;
  }

  /// Starts a budget of `units` for a script or transaction, which pauses from time to time.
  void begin_transaction(uint64_t units) {
    renew();
    left_ = share_of(units);
    pause_at_ = total_ + work_between_pauses;
    ++transactions_;
    script_.clear();
    is_in_transaction_ = true;
  }
  void end_transaction() {
    is_in_transaction_ = false;
    has_reply_discount_ = false;
  }
  /// Identifies the current script or transaction.
  uint64_t transactions() const { return transactions_; }
  /// Calls `perform` with a budget of at most `limit`, because most commands cannot pause. The reply of a read has a discount,
  /// since it stays in the process or is limited separately.
  void limit_command(bool is_read, auto perform) {
    reserved_ = left_ - std::min(left_, limit);
    left_ -= reserved_;
    has_reply_discount_ = is_read;
    perform();
    has_reply_discount_ = false;
    left_ += std::exchange(reserved_, 0);
  }
  /// Calls `perform` as the long command `name`, and sets `used`, even if `perform` throws. Within a transaction, the
  /// command shares that budget. Low settings never leave it less than other commands have.
  void allow_long_command(const char* name, const store_limits& limits, limit_use& used, auto perform) {
    used = {.max_work = std::max(limits.script_work, limit), .max_bytes = std::max<uint64_t>(limits.script_bytes, limit)};
    left_ = is_in_transaction_ ? left_ + std::exchange(reserved_, 0) : share_of(used.max_work);
    if (!is_in_transaction_)
      pause_at_ = total_ + work_between_pauses;
    long_ = long_command{name, used.max_bytes, 0};
    auto before = left_;
    auto finish = kj::defer([&] {
      used.work = before - left_;
      used.bytes = used.max_bytes - long_->bytes_left;
      long_.reset();
    });
    perform();
  }
  bool is_long_command() const { return long_.has_value(); }
  /// Sets the SHA-1 for `transaction_name`.
  void name_script(std::string_view sha) { script_ = sha; }
  /// Returns the error for a script, transaction or long command that has used up its budget.
  const char* limit_error() const {
    if (is_restricted_)
      return restricted_error;
    return is_in_transaction_ ? transaction_error : long_command_error;
  }
  bool is_pause_due() const { return total_ >= pause_at_; }
  /// Pauses only a transaction or a long command. A snapshot reads the store during the pause. A change of a collection may
  /// be incomplete, because the snapshot has saved that collection before.
  void pause_if_due() {
    if (!is_pause_due() || !(is_in_transaction_ || long_))
      return;
    pause_at_ = total_ + work_between_pauses;
    fiber::pause(is_in_transaction_ ? transaction_name() : std::string{"command "} + long_->name);
  }
  /// Names the latest script or transaction for operators.
  std::string transaction_name() const { return script_.empty() ? "a transaction" : "script " + script_; }

  /// Pays for `count` times `price`. Throws `refusal` if the rest of the budget is too small.
  void spend(uint64_t count, uint64_t price) {
    prepay(count, price);
    advance(count * price);
  }
  /// Like `spend`, for work that follows in many steps. Report each step with `advance`.
  void prepay(uint64_t count, uint64_t price) {
    uint64_t units = 0;
    auto before = left_;
    if (try_deduct(__builtin_mul_overflow(count, price, &units) ? UINT64_MAX : units))
      return;
    forfeited_ += before;
    refuse_at_limit((is_in_transaction_ && reserved_ == 0) || long_ ? limit_error() : exceeded_error);
  }
  /// Like `count`, but a long command may pause here.
  void advance(uint64_t units) {
    total_ += units;
    if (long_ && is_pause_due()) [[unlikely]]
      pause_if_due();
  }
  /// Reports a comparison of two texts, as a step of sorting.
  void advance_by_comparison(std::string_view a, std::string_view b) {
    advance(cost::step + std::min(a.size(), b.size()) * cost::byte / 16);
  }
  /// Counts the memory that a long command needs for a result. Throws `refusal` above `store_limits::script_bytes`.
  void hold(uint64_t bytes) {
    if (long_ && std::exchange(long_->bytes_left, long_->bytes_left - bytes) < bytes)
      refuse_at_limit(memory_error);
  }
  /// Like `spend`, but returns false instead of throwing, and never pauses.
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
    auto units = (elements * cost::reply_element + bytes * cost::reply_byte) / (has_reply_discount_ ? reply_discount : 1);
    if (long_ && (long_->reply_work += units) > limit)
      refuse_at_limit(exceeded_error);
    spend(units, 1);
  }
  uint64_t left() const { return left_; }
  /// Returns the units that a refused `prepay` has taken without any work. Other failed payments do not count, because only
  /// their end is equal for a compiled script and a cached one.
  uint64_t forfeited() const { return forfeited_; }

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

  struct long_command {
    const char* name;
    uint64_t bytes_left;
    uint64_t reply_work;
  };

  uint64_t left_ = UINT64_MAX;
  uint64_t forfeited_ = 0;
  uint64_t spare_left_ = 0;
  uint64_t total_ = 0;
  uint64_t pause_at_ = UINT64_MAX; // a value of `total_`
  uint64_t reserved_ = 0;          // for the later commands of the transaction
  std::string script_;             // the SHA-1 of the transaction's latest script, if any
  bool is_restricted_ = false;
  bool has_reply_discount_ = false;
  bool is_in_transaction_ = false;
  uint64_t transactions_ = 0;
  std::optional<long_command> long_;
};

} // namespace synod::redis
