// Lets a state machine on disk stop a write that runs away, or a slow query.
#pragma once

#include <chrono>
#include <cstdint>

namespace synod {

/// One replica's attempt to perform an operation or to answer a query. Unlike the rest of a context, it differs between replicas,
/// so no result may depend on it. Only the thread that calls the state machine may use it.
class machine_attempt {
public:
  using milliseconds = std::chrono::milliseconds;

  /// A limit of the state machine.
  enum class limit : uint8_t { none, time, space };

  /// Call it every few milliseconds, with the limit that a write has exceeded. Once it has returned true, it always does, and:
  /// - a write must undo all changes since the last commit, and throw `transaction_lost`. The replicas then agree whether the
  ///   operation fails or runs again.
  /// - the result of a query is dropped, and the query runs again on a reader (`machine_storage::open_reader`). On a reader, it
  ///   means that the client no longer waits.
  bool should_stop(limit exceeded = limit::none) { return is_stopped_ = is_stopped_ || decides_to_stop(exceeded); }
  bool is_stopped() const { return is_stopped_; }
  /// Returns a number that is equal for the commands of one transaction, and differs from that of the previous attempt.
  /// A query outside a transaction has the number 0.
  uint64_t number() const { return number_; }

  /// Returns the time of the replica's clock, which is virtual in the simulator.
  virtual std::chrono::steady_clock::time_point now() const = 0;
  /// Raises `replica.command-time-limit` for this operation, so that it may take `time`.
  virtual void allow_time(milliseconds /*time*/) {}
  /// Returns the longest limit that still stops a write before `replica.command-time-limit` ends the process.
  virtual milliseconds longest_time() const { return milliseconds::max(); }

protected:
  ~machine_attempt() = default;
  void renew() {
    is_stopped_ = false;
    ++number_;
  }

private:
  virtual bool decides_to_stop(limit exceeded) = 0;

  uint64_t number_ = 0;
  bool is_stopped_ = false;
};

} // namespace synod
