// Knows which operation a replica is performing, for the end of its process.
#pragma once

#include "synod/actors/role/running/operation_page.hpp"

#include <chrono>
#include <functional>
#include <thread>

namespace synod {

/// The replica brackets each operation with `begin` and `finish`. Any thread, and any signal handler, may `freeze` the tracker.
/// From then on no operation finishes, so the frontier stays where it is, and a note about it stays true. If the process dies
/// before that, the next one derives the note from the page. The usual path costs a few stores and one atomic exchange.
class operation_tracker {
public:
  struct options {
    node_id node = 0;
    std::shared_ptr<operation_page> page = private_page(node, {}); ///< prepared by `fill`
    std::chrono::milliseconds time_limit{0};                       ///< of a first attempt; 0: none
    /// Durably writes the note, and returns whether it has succeeded. Must not allocate memory. May be empty.
    std::function<bool(const frontier_note::words&)> write{};
  };

  /// What the replica knows about its present batch.
  struct batch_facts {
    bool can_fail = false;               ///< the rules in use allow failures in place
    bool is_performed_elsewhere = false; ///< a peer is known to be past the batch
    bool waits_for_snapshot = false;     ///< the operation is paused, and not because of its own work
  };

  /// Has a fixed size, so that a signal handler can use it. Ends with a zero byte.
  using user_text = std::array<char, 80>;

  /// An operation between `begin` and `finish`.
  struct running_operation {
    operation_id id;
    const char* command;                  ///< the name of its latest command; may be empty
    std::chrono::milliseconds time_limit; ///< 0 if none applies at present
    user_text by_user{};                  ///< " by user NAME" for that command, or empty
  };

  explicit operation_tracker(options given);

  /// Prepares a new page for a process that inherits the note `before`.
  static void fill(operation_page& page, node_id owner, const frontier_note& before);
  /// Returns a prepared page that ends with this process.
  static std::shared_ptr<operation_page> private_page(node_id owner, const frontier_note& before);
  /// Returns the note of the process that has used the page, or `nullopt` if the page has another layout or owner.
  static std::optional<frontier_note> note_in(const operation_page& page, node_id owner);

  // -- for the replica

  void set_facts(batch_facts facts) { page_.facts.store(packed(facts), std::memory_order_relaxed); }
  /// Call it when a read is answered from the slots below `slot_out`. No earlier process can have performed a later slot.
  void on_read(slot_number slot_out) {
    if (page_.slot_out_at_first_read.load(std::memory_order_relaxed) == 0)
      page_.slot_out_at_first_read = slot_out;
  }
  /// Call it in the thread that performs the following operations.
  void use_this_thread() { thread_.store(std::this_thread::get_id(), std::memory_order_relaxed); }
  /// Ids must not fall.
  void begin(const operation_id& id) {
    auto& page = page_;
    set_command("");
    page.slot.store(id.slot, std::memory_order_relaxed);
    page.offset.store(uint64_t{id.request} << 32 | id.index, std::memory_order_release);
    page.is_running.store(true, std::memory_order_release);
  }
  /// `name` must stay valid until `finish`.
  void set_command(const char* name) {
    command_.store(name, std::memory_order_relaxed);
    by_user_[0].store('\0', std::memory_order_relaxed);
  }
  /// Names the user of that command.
  void set_user(std::string_view user);
  /// Returns false if the tracker is frozen. The operation must then have no visible effect, so the replica must stop.
  [[nodiscard]] bool finish() {
    page_.is_running.exchange(false);
    return !is_frozen_.load();
  }
  /// Returns whether the present operation may still fail in place, because no replica is known to have finished it.
  bool may_fail() const noexcept;
  /// Returns the frontier while an operation runs, or `nullopt` if it is unknown.
  std::optional<operation_id> frontier() const noexcept;
  std::chrono::milliseconds time_limit() const { return options_.time_limit; }
  /// Raises the time limit until the next call.
  void allow_time(std::chrono::milliseconds time) { allowed_time_.store(time, std::memory_order_relaxed); }

  // -- for any thread; safe in a signal handler

  /// Returns `nullopt` between operations. Unless the tracker is frozen, the result may mix two operations.
  std::optional<running_operation> running() const noexcept;
  bool runs_in_this_thread() const noexcept { return page_.is_running.load() && thread_.load() == std::this_thread::get_id(); }
  /// The first call of the next three functions fixes the note. With a cause, the running operation counts as interrupted.
  /// Without one, something else is known to end the process.
  void freeze(std::optional<interruption_cause> cause) noexcept;
  /// For a crash in another thread, which the running operation may have caused.
  void freeze_unexplained() noexcept;
  /// For a clean stop. `stuck` is the operation at which the replica is stuck, which only a restore needs to know.
  void freeze_stopped(std::optional<failed_operation> stuck) noexcept;
  /// Writes the note of a frozen tracker, and blocks until it is durable. Further calls only wait for the first one.
  /// Returns whether this call has stored the note. A missing note is safe.
  bool write_note() noexcept;
  /// Call it when another group starts a batch while this replica repeats an operation.
  void on_turn_shared() noexcept { page_.has_shared_turn = true; }
  bool is_frozen() const noexcept { return is_frozen_.load(); }
  /// Writes what happens after an interruption of this operation, or what the operator can do. Returns the used part of `buffer`.
  std::string_view advice(slot_number slot, std::span<char> buffer) const noexcept;

  // -- for any thread

  std::string advice(slot_number slot) const;
  /// Returns what will happen to the running operation if it never returns, or what the operator can do.
  std::string advice_while_running() const;

private:
  enum class note_stage : uint8_t { none, building, built, writing, written };

  static uint8_t packed(batch_facts facts) {
    return static_cast<uint8_t>(facts.can_fail | facts.is_performed_elsewhere << 1 | facts.waits_for_snapshot << 2);
  }
  template <class Derive>
  void freeze_with(Derive derive) noexcept;
  void wait_while(note_stage stage) const noexcept;

  const options options_;
  operation_page& page_ = *options_.page;
  const frontier_note before_ = frontier_note::decode(page_.inherited, options_.node);
  std::atomic<std::thread::id> thread_{};
  std::atomic<const char*> command_{""};
  std::array<std::atomic<char>, std::tuple_size_v<user_text>> by_user_{};
  std::atomic<std::chrono::milliseconds> allowed_time_{};
  std::atomic<bool> is_frozen_{false};
  std::atomic<note_stage> stage_{note_stage::none};
};

/// Returns `first`, doubled for each attempt, but at most six times.
inline std::chrono::milliseconds doubled(std::chrono::milliseconds first, uint32_t attempts) {
  return first * (1 << std::min(attempts, 6u));
}

} // namespace synod
