// Accepts, refuses and answers the requests of a replica's clients.
#pragma once

#include "synod/actors/replica/active_leader.hpp"
#include "synod/actors/replica/clients/client_outbox.hpp"
#include "synod/actors/replica/comparison/state_comparison.hpp"
#include "synod/actors/replica/request_table.hpp"
#include "synod/actors/replica/silent_sessions.hpp"

#include <set>

namespace synod {

/// Decides which requests enter the table, and puts all replies to requests into the outbox. Clients repeat requests when they
/// switch replicas, so a request may be new, in progress, or already performed.
///
/// Bounds: those of `request_table`, which also explains `next_cids_known`.
class request_service {
public:
  using request = request_table::request;
  using time_point = request_table::time_point;

  /// The state of the replica that decides about a new request.
  struct conditions {
    bool is_lagging = false; ///< and another replica is connected
    bool next_cids_known = true;
  };
  enum class admission {
    queued,
    early,    ///< in the table, but an earlier request of its session is missing
    finished, ///< answered, refused or ignored
  };

  /// The five parts must outlive this object.
  request_service(request_table& table, execution& state, const active_leader& leader, const state_comparison& comparison,
                  client_outbox& outbox, event_reporter events = {})
    : table_{table}, execution_{state}, leader_{leader}, comparison_{comparison}, outbox_{outbox}, events_{events} {}

  admission add(const request& request, const caf::strong_actor_ptr& client, conditions replica, time_point now);
  /// Performs the batch of slot_out, or as much of it as the turn allows, and answers its commands.
  /// Then updates the table, and reports opened and ended sessions. Reads `clock` after the commands, which may take long.
  void perform(const message<schema::Pvalue>& decided, const caf::actor_clock& clock);
  /// Queues all requests of this replica's clients again, and answers those that a snapshot has shown to be performed.
  void requeue(bool next_cids_known);
  /// Drops all handles. Call it in `on_exit`.
  void clear() {
    sink_.client = nullptr;
    silent_ = {};
  }

  /// Notes that a gateway uses its session. Notifies `gateway` if that session has ended or is fenced; null means that it uses
  /// another replica, and that `relay` has passed the message on.
  void on_alive(schema::Alive::Reader alive, const caf::strong_actor_ptr& gateway, node_id relay = 0);
  /// Puts the closings of a gateway's sessions at the front of the queue. Spares those after `latest`, unless that is 0. Requires
  /// that this replica proposes.
  void evict(node_id gateway, uint64_t latest, time_point now);
  /// Counts a round of probes. If this replica `proposes`, puts the closings and fences of silent sessions at the front of the
  /// queue. Otherwise returns the fences for its own silent gateways, which the caller forwards.
  std::vector<request> end_round(schema::ProbeRound::Reader round, bool proposes, time_point now);
  /// Puts fences for all gateways at the front of the queue. Call it when this replica proposes after an outage, because
  /// the waiting commands of the gateways then arrive in any order.
  void fence_all(time_point now);

  /// Returns whether writes are refused because a restored cluster would store them only once, although its operator plans more.
  bool awaits_acceptor() const;

  /// Repeats the transport's size checks, because requests from the same process bypass the transport.
  static bool is_too_large(const request& request);
  /// Reports that a request was ignored, refused or delayed, with the fields that identify it.
  void report(event_kind kind, const request& request, std::string_view reason, const char* subject = "request") const;

private:
  /// Passes the results of commands to the client that waits for them.
  struct command_sink final : execution::replies {
    explicit command_sink(request_service& owner) : service{owner} {}

    bool wanted(uint64_t session) override { return (client = service.table_.client_of(session)) != nullptr; }
    bool can_send() override { return service.outbox_.can_answer_commands(client); }
    void send(builder<schema::CommandReplies>& part) override {
      if (!service.comparison_.is_quarantined())
        service.outbox_.add(client, part);
    }

    request_service& service;
    caf::strong_actor_ptr client;
  };

  admission admit(const request& request, const caf::strong_actor_ptr& client, bool next_cids_known, time_point now);
  std::optional<std::string_view> cannot_accept_now(const request& request, const caf::strong_actor_ptr& client, time_point now);
  std::string lasting_refusal(time_point now) const;
  enum class ending { close, fence };
  void end_sessions(const std::vector<uint64_t>& sessions, ending how, const char* reason, time_point now);
  bool has_fences() const { return execution_.state().version.rules >= first_rules_with_fences; }
  void send_owners(const std::vector<caf::strong_actor_ptr>& watchers);
  void note_continued(uint64_t session);
  bool answer_if_performed(const request& request, const caf::strong_actor_ptr& client);
  void redirect(const request& request, const caf::strong_actor_ptr& client, std::string_view reason);
  void refuse(const request& request, const caf::strong_actor_ptr& client, std::string_view reason, time_point now);
  void send_session_ended(uint64_t session, const caf::strong_actor_ptr& client);
  void send_fenced(uint64_t session, const caf::strong_actor_ptr& client);

  request_table& table_;
  execution& execution_;
  const active_leader& leader_;
  const state_comparison& comparison_;
  client_outbox& outbox_;
  event_reporter events_;
  silent_sessions silent_;
  std::set<uint64_t> continued_; // sessions that have replaced an open one; snapshots lack this
  command_sink sink_{*this};     // A paused command still refers to it.
};

} // namespace synod
