// The key-value state machine: Redis's string commands on a store.
#pragma once

#include "synod/actors/redis/store/store.hpp"
#include "synod/actors/role/state_machine.hpp"

#include <random>

namespace synod::key_value {

/// The built-in state machine: strings with expiry, with Redis 7's commands, replies and error texts. Dispatches each command to
/// a function that works on the `store`.
class machine : public state_machine {
public:
  struct limits {
    size_t value_bytes = 8u << 20;        ///< maximum size of a value, also after APPEND and SETRANGE
    size_t store_bytes = size_t{4} << 30; ///< for keys, values and overhead; above it, commands that add data fail
  };

  /// From this version on, `limits::store_bytes` is replicated state, which CONFIG SET changes.
  static constexpr uint16_t version_with_config = 2;

  /// `seed` affects only RANDOMKEY as a query. A RANDOMKEY that is decided in a slot returns the same key on all replicas.
  machine(limits bounds, uint64_t seed) : limits_{bounds}, random_{static_cast<std::minstd_rand::result_type>(seed | 1)} {}

  std::span<const command_spec> commands() const override;
  void begin_batch(int64_t now, uint64_t sequence) override;
  void prefetch(std::span<const arguments> commands) const override;
  void apply(arguments command, reply result) override;
  bool needs_aligned_arguments() const override { return false; }
  void query(arguments command, reply result) const override;
  uint64_t version(std::string_view key) const override;
  std::optional<int64_t> next_deadline() const override { return data_.next_deadline(); }
  void describe(status_entries& to) const override;
  bool is_full() const override { return data_.bytes() > limits_.store_bytes; }
  std::map<std::string, int64_t> changeable_options() const override;
  void snapshot(const std::function<void(std::string_view)>& write) const override;
  std::unique_ptr<snapshot_source> begin_snapshot() override;
  std::optional<std::string> restore(const std::function<std::string()>& read) override;

  store& data() { return data_; }
  const store& data() const { return data_; }
  const limits& bounds() const { return limits_; }
  void set_store_limit(size_t bytes) { limits_.store_bytes = bytes; }
  uint64_t random() const { return random_(); }

private:
  void read(void (*command)(const machine&, arguments, reply), arguments args, reply result) const;
  std::string snapshot_head() const;
  bool restore_head(std::string_view& rest);
  std::optional<std::string> restore_chunks(const std::function<std::string()>& read);

  store data_;
  limits limits_;
  mutable std::minstd_rand random_;
  uint64_t decided_seed_ = 0;                 // differs from command to command, and is the same at every replica
  mutable store::lookup_counts read_lookups_; // of the reads that this replica has answered
};

/// A command's description and the function that performs it.
struct command {
  command_spec spec;
  void (*apply)(machine&, arguments, reply) = nullptr;       ///< set for writes
  void (*query)(const machine&, arguments, reply) = nullptr; ///< set for reads
  bool grows = false;                                        ///< refused when the store is full
};

std::span<const command> string_commands();
std::span<const command> key_commands();
std::span<const command> info_commands();
std::span<const command> config_commands();

/// Returns whether `word` is EX, PX, EXAT or PXAT.
bool is_expiry(std::string_view word);
/// Returns the deadline in log time for an option such as `EX 10`. Returns `nullopt` after writing an error if the
/// number is invalid.
std::optional<int64_t> parse_expiry(std::string_view word, std::string_view number, int64_t now, std::string_view command,
                                    reply result);

} // namespace synod::key_value
