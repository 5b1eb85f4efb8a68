// The fields of a new batch in addition to its requests.
#pragma once

#include "synod/actors/replica/comparison/comparison_schedule.hpp"
#include "synod/actors/replica/log_clock.hpp"
#include "synod/actors/replica/restored_memory.hpp"
#include "synod/actors/replica/state/execution.hpp"
#include "synod/actors/role/events.hpp"
#include "synod/actors/role/machine/first_engine.hpp"

#include <map>
#include <utility>

namespace synod {

/// Gives each new batch its log time, its version and its mark for a comparison. Each of the three can need a batch while there
/// are no requests: for a deadline of the state machine, for Raise, and for a comparison.
///
/// While no requests arrive, only `prompt_deadlines` in a row get a batch at once. Later ones share a batch in each
/// `deadline_interval_ms`, because each batch costs all acceptors a sync.
///
/// A batch has the version in use, with two exceptions. The first batch of a cluster has the newest version that this replica and
/// the connected ones support. The next batch after Raise has the requested version. A replica never raises the version by
/// itself, because operators could then never go back to the previous release.
///
/// The same holds for the engine. A new cluster chooses that of a majority of its replicas, because those with another one will
/// stop. Until then, batches have no engine, and the replica holds all writes back. A membership change still works.
///
/// The first batch also has a random `hash_key`, if the state machine wants one. An older cluster that needs the key only for
/// random numbers gets it with its first batch of rules 3. The first batches after a restore have the `restored_memory`, and
/// start an era of the `notification_log`.
///
/// Bound: one entry for each connected replica.
class batch_stamps {
public:
  using time_point = log_clock::time_point;

  static constexpr int64_t prompt_deadlines = 4, deadline_interval_ms = 50;

  struct stamp {
    int64_t time;
    cluster_version version;
    comparison_schedule::mark comparison;
    bool needs_batch; ///< even an empty one
    engine_choice engine{};
    hash_key key_for_hashes{};
    uint64_t memory_bytes = 0;
    uint64_t era = 0;
  };

  /// `state`, `clock` and `schedule` must outlive this object. This release supports the versions up to `newest`.
  batch_stamps(const replicated_state& state, log_clock& clock, comparison_schedule& schedule, cluster_version newest,
               std::function<uint64_t()> random, event_reporter events = {}, restored_memory memory = {}, uint64_t cluster_id = 0)
    : state_{state},
      schedule_{schedule},
      events_{events},
      clock_{clock},
      newest_{newest},
      random_{std::move(random)},
      memory_{memory},
      cluster_id_{cluster_id} {}

  /// Stores what the replica of `node` supports. A version that is not set removes the entry.
  void on_peer(node_id node, cluster_version newest, engine_version engine = 0, uint64_t voter_memory_bytes = 0) {
    memory_.on_voter(voter_memory_bytes);
    if (newest.is_set())
      peers_[node] = {newest, engine};
    else
      peers_.erase(node);
  }
  /// Likewise for another replica of this process, which supports the same.
  void on_local_peer(node_id node) { on_peer(node, newest_, state_.machine.traits().engine.version); }
  /// Call when the active leader changes. The node repeats its request for a raise until it succeeds.
  void forget_pending() {
    raise_ = {};
    requested_engine_ = {};
    paced_until_ = 0; // The times of undecided batches may be wrong.
  }

  /// Returns the stamp of the next batch, or `nullopt` until a leader's heartbeat has brought cluster time. A state machine
  /// that notes outages gets no batches for its deadlines while the cluster `refuses_writes`, so it sees that time as an outage.
  std::optional<stamp> next(size_t batches_in_flight, bool snapshot_is_near, time_point now, bool refuses_writes = false) {
    auto time = clock_.read(now);
    if (!time)
      return std::nullopt;
    auto is_outage = refuses_writes && state_.machine.traits().max_batch_interval_ms > 0;
    auto deadline = batches_in_flight == 0 && !is_outage ? next_deadline() : std::nullopt;
    auto memory_bytes = memory_.for_batch(state_.members);
    auto is_requested =
      raise_.is_set() || requested_engine_.number != 0 || (memory_bytes != 0 && memory_bytes != proposed_memory_bytes_);
    auto needs_key = (!state_.version.is_set() && state_.machine.traits().hashing) || state_.awaits_secret(next_version().rules);
    auto needs_era = next_version().rules >= notification_log::first_rules_with_eras && state_.notifications.era() != cluster_id_;
    return stamp{*time,
                 next_version(),
                 schedule_.next(snapshot_is_near, now),
                 (deadline && *deadline <= *time) || is_requested || schedule_.needs_batch(now),
                 next_engine().value_or(engine_choice{}),
                 needs_key ? hash_key::draw(random_) : hash_key{},
                 memory_bytes,
                 needs_era ? cluster_id_ : 0};
  }

  /// Returns the log time at which a deadline of the state machine needs a batch, or `nullopt` if it has none.
  std::optional<int64_t> next_deadline() const {
    auto deadline = state_.machine.next_deadline();
    if (!deadline || *deadline <= state_.log_time) // The state machine needs several batches for what is due.
      return deadline;
    if (auto interval_ms = state_.machine.traits().max_batch_interval_ms; interval_ms > 0)
      deadline = std::min(*deadline, state_.log_time + interval_ms);
    return std::max(*deadline, paced_until_ - (prompt_deadlines - 1) * deadline_interval_ms);
  }

  /// Returns whether writes must wait for the choice of the engine.
  bool awaits_engine() const { return !next_engine(); }

  void on_proposed(const stamp& used, time_point now, bool has_requests = true) {
    auto next_turn = std::max(paced_until_, used.time) + deadline_interval_ms;
    forget_pending();
    if (!has_requests)
      paced_until_ = std::min(next_turn, used.time + prompt_deadlines * deadline_interval_ms);
    proposed_memory_bytes_ = used.memory_bytes;
    if (used.comparison != comparison_schedule::mark::NONE)
      schedule_.on_proposed(now);
  }

  /// Raise: a node has checked that all replicas of the configuration support the version. Returns true if a batch is needed.
  bool on_request(schema::Raise::Reader raise) {
    auto version = cluster_version::of(raise);
    auto engine = engine_choice::of(raise);
    if (state_.version.includes(version) && engine.number <= state_.engine.number)
      return ignore("Raise", "the version is already in use");
    if (raise.getConfiguration() != state_.members.latest().number())
      return ignore("Raise", "it was checked for another configuration");
    if (!newest_.includes(version) || state_.cannot_use_engine(engine))
      return ignore("Raise", "this release does not support the version");
    raise_ = version;
    requested_engine_ = engine;
    return true;
  }
  /// Compare: synod-ctl asks for a comparison. Returns true if a batch is needed.
  bool on_request(schema::Compare::Reader compare) {
    return schedule_.request(compare.getAbove()) || ignore("Compare", "a later comparison has already started");
  }

private:
  struct peer_release {
    cluster_version newest;
    engine_version engine;
  };

  cluster_version next_version() const {
    if (state_.version.is_set())
      return cluster_version::higher(state_.version, raise_);
    auto common = newest_;
    for (auto& [node, supported] : peers_)
      common = cluster_version::lower(common, supported.newest);
    return common;
  }

  std::optional<engine_choice> next_engine() const {
    auto chosen = engine_choice::later(state_.engine, requested_engine_);
    auto own = state_.machine.traits().engine.version;
    if (chosen.number != 0 || own == 0)
      return chosen;
    std::vector present{own};
    for (auto& [node, supported] : peers_)
      present.push_back(supported.engine);
    auto version = first_engine(std::move(present), state_.members.latest().replicas().size());
    return version ? std::optional{chosen.followed_by(*version)} : std::nullopt;
  }

  bool ignore(const char* subject, const char* reason) const {
    events_.ignored(subject, reason);
    return false;
  }

  const replicated_state& state_;
  comparison_schedule& schedule_;
  event_reporter events_;
  log_clock& clock_;
  cluster_version newest_;
  std::function<uint64_t()> random_;
  restored_memory memory_;
  uint64_t cluster_id_;
  uint64_t proposed_memory_bytes_ = 0;
  int64_t paced_until_ = 0; // each empty batch adds an interval
  cluster_version raise_;
  engine_choice requested_engine_;
  std::map<node_id, peer_release> peers_;
};

} // namespace synod
