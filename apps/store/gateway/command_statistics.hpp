// How often the commands of a gateway's clients are used, and how long they take.
#pragma once

#include "synod/apps/store/gateway/client_state.hpp"
#include "synod/apps/store/gateway/gateway_commands.hpp"
#include "synod/apps/store/gateway/quick_reads.hpp"
#include "synod/messages/status.hpp"

#include <absl/container/flat_hash_map.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace synod {

/// Keeps the arguments of a connection's commands in flight, because a command is known to be slow only after its reply.
///
/// Bound: as in Redis, `max_arguments` arguments of a command, and `max_argument_bytes` of each.
class argument_queue {
public:
  static constexpr size_t max_arguments = 32;
  static constexpr size_t max_argument_bytes = 128;

  /// Returns the position that the next command gets.
  uint64_t end() const { return dropped_ + used_; }
  /// Returns the number of bytes that the command takes.
  uint32_t push(arguments command);
  /// Returns a command in packed form. The view is valid until the queue changes.
  std::string_view at(uint64_t position, uint32_t bytes) const { return {buffer_.data() + (position - dropped_), bytes}; }
  /// Releases the commands before `position`.
  void release_before(uint64_t position);

  /// Returns the arguments of a packed command, with Redis's notes about what was omitted.
  static std::vector<std::string> unpack(std::string_view packed);

private:
  static constexpr size_t kept_bytes = 16u << 10; // A larger buffer is freed when the queue is empty.

  std::vector<char> buffer_;
  uint64_t dropped_ = 0; // the position of the buffer's first byte
  size_t released_ = 0;  // leading bytes of the buffer
  size_t used_ = 0;
};

/// The latest commands that took at least `threshold`, for SLOWLOG. Commands that the gateway answers by itself never get here,
/// so the log contains no passwords.
///
/// Bound: `max_entries`, which is at most `entries_limit`. The oldest entry is dropped.
class slow_log {
public:
  static constexpr size_t entries_limit = 1024;

  struct entry {
    uint64_t id;
    int64_t wall_clock_us;
    std::chrono::nanoseconds took;
    std::string packed_arguments; ///< see `argument_queue::unpack`
    std::optional<uint64_t> client_id;
    std::string client_address;
    std::string client_name;
  };

  std::chrono::microseconds threshold{10'000}; ///< negative: no command is slow

  bool is_slow(std::chrono::nanoseconds took) const {
    return threshold.count() >= 0 && std::chrono::duration_cast<std::chrono::microseconds>(took) >= threshold;
  }
  /// Sets the time of the next entries. Calls `wall_clock_us` only once for the replies that arrive together.
  void set_time(client_state::time_point now, auto wall_clock_us) {
    if (std::exchange(now_, now) != now)
      wall_clock_us_ = wall_clock_us();
  }
  void add(std::string_view packed_arguments, std::chrono::nanoseconds took, const client_state& client);
  size_t size() const { return entries_.size(); }
  /// Returns an entry. The newest has index 0. Requires `index < size()`.
  const entry& operator[](size_t index) const { return entries_[(end_ + size() - 1 - index) % size()]; }
  void clear() { keep_newest(0); }
  size_t max_entries() const { return max_entries_; }
  void set_max_entries(size_t count);

private:
  void keep_newest(size_t count);

  std::vector<entry> entries_; // a ring
  size_t end_ = 0;             // the index after the newest entry
  client_state::time_point now_ = client_state::time_point::min();
  int64_t wall_clock_us_ = 0;
  size_t max_entries_ = 128;
  uint64_t next_id_ = 0;
};

/// The commands per second, measured over about one second.
struct command_rate {
  client_state::time_point since{};
  uint64_t commands_before = 0;
  uint64_t per_second = 0;

  /// Call it periodically with the number of all commands so far.
  void measure(uint64_t commands, client_state::time_point now) {
    if (auto passed_ms = static_cast<uint64_t>((now - since) / std::chrono::milliseconds{1}); passed_ms >= 1000)
      *this = {now, commands, (commands - commands_before) * 1000 / passed_ms};
  }
};

/// A duration counts from the moment when the connection starts a command to the arrival of its reply or error.
///
/// Bound: one entry for each command that the gateway knows.
class command_statistics {
public:
  struct usage {
    uint64_t calls = 0;
    std::chrono::nanoseconds time{0};
  };

  using usage_map = absl::flat_hash_map<const gateway_command*, usage>;

  /// Counts a command that has not waited for a replica.
  void count_call(const gateway_command& command) { ++by_command_[&command].calls; }
  /// Counts a command that was submitted. A transaction counts as a write.
  void count_reply(const gateway_command& command, bool is_write, std::chrono::nanoseconds took) {
    auto& total = by_command_[&command];
    ++total.calls;
    total.time += took;
    (is_write ? writes_ : reads_).add(took);
  }
  void count_error() { ++error_replies_; }

  const usage_map& by_command() const { return by_command_; }
  const latency_histogram& reads() const { return reads_; }
  const latency_histogram& writes() const { return writes_; }
  /// Returns the number of errors, without those of local commands and those inside the reply to EXEC.
  uint64_t error_replies() const { return error_replies_; }

  quick_reads quick;

private:
  usage_map by_command_;
  latency_histogram reads_;
  latency_histogram writes_;
  uint64_t error_replies_ = 0;
};

} // namespace synod
