// The default snapshot of a state machine.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/machine/snapshot_sink.hpp"
#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/actors/role/running/fiber.hpp"

#include <xxhash.h>

#include <deque>

namespace synod {

/// Runs a function that writes a whole state, and pauses it after each chunk. The state must not change until that function has
/// returned. A `map` is only copied then, so a state of maps and small fields is free again when the constructor returns.
///
/// Bound: `max_buffered_bytes` and one chunk.
class snapshot_stream final : public snapshot_source, private snapshot_sink {
public:
  static constexpr auto& step_bytes = shrinkable<"library: bytes of a snapshot's step", snapshot_chunk_bytes, 16>();
  static constexpr size_t max_buffered_bytes = 4u << 20;

  /// If given, `*reading` points to this object as long as `delays_writes` is true. It must outlive this object.
  explicit snapshot_stream(std::function<void(snapshot_sink&)> write_state, snapshot_stream** reading = nullptr);
  ~snapshot_stream() override;

  output next() override;
  bool delays_writes() const override { return stack_.is_paused(); }
  size_t held_bytes() const override;
  uint64_t digest() const override { return XXH3_64bits_digest(hash_.get()); }

  bool has_space() const { return buffered_bytes_ < max_buffered_bytes; }
  /// Reads about one further chunk of the state into memory. Requires `delays_writes` and `has_space`.
  void advance();

private:
  /// Has either a chunk or a part.
  struct piece {
    std::string chunk;
    std::unique_ptr<part> copied;

    size_t weight() const { return copied ? 512 : sizeof(piece) + chunk.size(); }
  };

  void write(std::string_view chunk) override { push({std::string{chunk}, nullptr}); }
  void write_later(std::unique_ptr<part> copied) override { push({{}, std::move(copied)}); }
  void count_work(size_t bytes) override;
  void push(piece added);
  piece pop();

  snapshot_stream* unobserved_ = nullptr;
  snapshot_stream*& reading_;
  std::deque<piece> pieces_;
  size_t buffered_bytes_ = 0;
  size_t work_ = 0; // since the last pause
  std::string current_;
  std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)> hash_{XXH3_createState(), XXH3_freeState}; // ignores chunk boundaries
  fiber stack_; // Comes last, because the paused function refers to the other members.
};

/// Passes all chunks to `write` without a pause.
void write_at_once(const std::function<void(snapshot_sink&)>& write_state, const std::function<void(std::string_view)>& write);

} // namespace synod
