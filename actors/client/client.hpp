// The client: has operations performed for other actors of its process.
#pragma once

#include "synod/actors/role/environment.hpp"
#include "synod/actors/role/internal/client_session.hpp"
#include "synod/actors/role/peers.hpp"
#include "synod/messages/roles.hpp"

#include <map>
#include <memory>
#include <optional>
#include <string>

namespace synod {

/// Why a client has no reply of the state machine.
enum class client_fault : uint8_t {
  not_performed = 1, ///< too much is in flight, or no session can be opened
  outcome_unknown,   ///< the session has ended: the operations were performed once, or will never be
  not_read,          ///< the client has ended
};

/// A client with a session of its own (role/internal/client_session.hpp), as an actor. Asked to `perform` operations, or to
/// `query` read-only ones, it replies when they were performed, however often replicas are lost meanwhile. Each operation is
/// performed once. To wait for a limited time only, give the request a timeout. Errors are a `client_error`.
///
///     auto mine = spawn<client, caf::linked>(environment, client::options{});
///     send(mine, peer_from_node);   // each `peer` that the role receives from its node
///     request(mine, caf::infinite, perform_atom_v, command({"INCR", "visits"}))
///       .then([](const message<schema::Replies>& replies) { use(replies->getReplies()[0]); });
///
/// Results that replicas keep are bounded (replica/sessions.hpp). If a lost replica performed an operation whose result is not
/// kept, the reply is an error: "ERR the command was performed, its result is no longer kept". With the usual `max_in_flight`
/// that can happen to results of more than 8 KiB.
///
/// Bounds: `session.outstanding_limit_bytes` of operations, and as many bytes of queries. What would exceed that is not
/// performed.
///
/// Ends with the actor that it is linked to.
class client : public session_actor::base, private recipient {
public:
  struct session_options {
    /// With a replica that does not reply, before the next one is tried. Doubles each time in vain, up to 5 s.
    std::chrono::milliseconds replica_timeout{1000};
    std::chrono::milliseconds lifetime = std::chrono::hours{1}; ///< `session-lifetime` of [replica]
    size_t outstanding_limit_bytes = 16u << 20;                 ///< at most `waiting-limit` of [replica]
    size_t max_in_flight = 128;                                 ///< operations; one request may have more
  };
  struct options {
    node_id local_node = 0; ///< the replica of this node is used first; 0: any
    session_options session{};
  };

  client(caf::actor_config& config, environment_ptr environment, options x);

  behavior_type make_behavior() override;
  void on_exit() override;
  const char* name() const override { return "client"; }

  // For whoever checks bounds.
  const client_session& session() const { return session_; }

private:
  using answer_promise = caf::typed_response_promise<message<schema::Replies>>;
  using operations = message<schema::Operations>;

  struct asked {
    answer_promise to;
    uint32_t operations;
    std::unique_ptr<builder<schema::Replies>> replies{}; // so far
  };

  // recipient
  void deliver(ticket whose, schema::Reply::Reader reply) override;
  void fail(ticket whose, session_failure what, std::string_view why) override;

  answer_promise on_asked(const operations& x, bool is_query);
  std::string refusal_of(const operations& x, size_t outstanding_bytes) const;
  void on_peer(const peer& x);
  void on_opened(const message<schema::Opened>& opened);
  void on_responses(const message<schema::Responses>& responses);
  void on_answers(const message<schema::Answers>& answers);
  void note_answer(caf::actor_clock::time_point& last);
  void on_tick();
  void choose_replica();
  void use_replica();
  bool gives_up();
  void flush();
  void note_ack_offset(uint64_t ack_offset);
  message<schema::RoleStatus> status() const;

  environment_ptr environment_;
  options options_;
  client_session session_;
  peers<replica_actor> replicas_;
  std::optional<node_id> used_; // the replica of that node
  pending_acks acks_;           // to be returned to replicas
  std::map<uint64_t, asked> asked_;
  uint64_t last_asked_ = 0;
  // The replica may answer requests and not queries, or the other way round.
  caf::actor_clock::time_point request_answered_{}; // or asked for when nothing waited
  caf::actor_clock::time_point query_answered_{};
  std::chrono::milliseconds replica_timeout_;
};

/// Operations for a client, or one command.
message<schema::Operations> packed(const operation_writer& operations);
message<schema::Operations> command(arguments words);
inline message<schema::Operations> command(std::initializer_list<std::string_view> words) {
  return command(arguments{words.begin(), words.size()});
}

/// A client's reply where the state machine has none: its code is a `client_fault`, its category "synod".
caf::error client_error(client_fault what, const std::string& why);
/// Returns `nullopt` for any other error, a timeout of the request for example.
std::optional<client_fault> fault_of(const caf::error& x);

} // namespace synod
