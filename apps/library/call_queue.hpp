// Passes the calls of any thread to the loop.
#pragma once

#include "synod/actors/client/client.hpp"
#include "synod/apps/library/call_backend.hpp"

#include <spdlog/logger.h>

namespace synod {

/// The backend of clients that any thread may use. An actor in the loop takes all waiting calls at once, and submits them in one
/// session. The queue outlives its actors: a node of a `local_cluster` attaches a new one at each start. Without an actor, calls
/// fail with `stopped`.
///
/// Bounds: `client_options::max_calls` and `max_bytes`. A write that was sent counts until it has its reply, also after its
/// timeout.
class call_queue : public call_backend, public std::enable_shared_from_this<call_queue> {
public:
  /// After an exit message with the reason `normal`, the actor waits this long for the replies to its writes.
  static constexpr std::chrono::seconds drain_time{1};

  call_queue(client_options options, std::shared_ptr<spdlog::logger> log) : options_{options}, log_{std::move(log)} {}

  /// Spawns the actor, which needs `peer` messages. `local_node` is 0 outside a node.
  caf::actor attach(const environment_ptr& environment, const cluster& config, node_id local_node);
  /// Like `attach`, but the actor only reads, and only at the replica of `local_node`. Each reply is an array of the replica's
  /// reply and its age in milliseconds. `attach` calls this function for the queue of `local_reads`.
  caf::actor attach_local(const environment_ptr& environment, const cluster& config, node_id local_node);
  /// Returns the queue for local reads, which has the same limits, but counts its calls separately.
  std::shared_ptr<call_queue> local_reads();
  /// Stops all singletons, and waits at most `limit` for each.
  void stop_singletons(std::chrono::nanoseconds limit);
  /// Makes calls fail with `not_performed` and this text instead of `stopped`, once the actor has stopped.
  void set_final_error(const std::string& text);

  std::shared_ptr<call_state> submit(call_request request) override;
  running_singleton start_singleton(std::shared_ptr<call_backend> owner, std::string name, singleton_options options,
                                    singleton_function run) override;

  // The rest of the interface is for the actor (callers.hpp).

  /// The part of a call that is needed until its reply.
  struct pending_call {
    std::shared_ptr<call_state> state;
    std::shared_ptr<const tenure> fence;
    std::chrono::steady_clock::time_point deadline;
    size_t bytes;
    bool is_write;
    std::chrono::nanoseconds proven_time{0}; // of a local read: `local_proof::time` when it was sent
  };
  using queued_call = std::pair<call_request, pending_call>;

  /// Returns the waiting calls. Later calls reuse the memory of `spare`, which must be empty.
  std::vector<queued_call> take(std::vector<queued_call> spare);
  /// Returns the waiting calls. Later calls fail.
  std::vector<queued_call> detach(const caf::abstract_actor* stopping);
  /// Frees the share of a finished call in the limits.
  void release(size_t bytes);
  std::exception_ptr stop_error();
  spdlog::logger& log() const { return *log_; }

private:
  caf::actor use(caf::actor caller);

  const client_options options_;
  const std::shared_ptr<spdlog::logger> log_;
  std::shared_ptr<call_queue> elections_; // A second session, so that no load delays the renewal of a tenure.
  int64_t drift_per_million_ = 0;
  std::optional<uint8_t> group_;
  std::atomic<std::shared_ptr<const std::atomic<bool>>> is_member_; // of the latest start
  std::atomic<bool> is_local_ = false;
  std::atomic<size_t> calls_ = 0; // without a reply
  std::atomic<size_t> bytes_ = 0;
  std::mutex mutex_; // for the members below
  caf::actor actor_;
  std::shared_ptr<call_queue> local_reads_;
  std::vector<queued_call> waiting_;
  std::string final_error_;
  std::vector<std::weak_ptr<singleton_threads>> singletons_;
};

} // namespace synod
