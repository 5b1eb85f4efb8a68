// A client's session with the replicas: what is in flight, and what becomes of it.
#pragma once

#include "synod/actors/role/backoff.hpp"
#include "synod/actors/role/internal/operation_buffer.hpp"

#include <chrono>
#include <deque>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace synod {

/// Names an operation. Comes back with its reply.
struct ticket {
  uint64_t connection = 0; ///< 0: nobody waits
  uint64_t number = 0;     ///< chosen by the connection
};

/// Why an operation has no reply.
enum class session_failure : uint8_t {
  not_sent,          ///< not performed: no replica took it within the timeout
  refused,           ///< not performed: the replica's queue was full, or `why`
  too_many_sessions, ///< not performed: the replicas open no further session
  timed_out,         ///< perhaps performed: it was sent, and no reply came within the timeout
  session_lost,      ///< perhaps performed before the session was lost; it will not be performed later
  not_read,          ///< a read was not answered within the timeout
  read_refused,      ///< a read was not answered: too many wait at the replica
};

/// Receives what becomes of operations. An operation that has timed out may get its reply later: that is to be ignored.
class recipient {
public:
  virtual ~recipient() = default;

  virtual void deliver(ticket whose, schema::Reply::Reader reply) = 0;
  virtual void fail(ticket whose, session_failure what, std::string_view why) = 0;
};

/// Submits a client's operations to the replicas (PMMC section 2.1, messages/protocol.md). Used by gateways, with one session for
/// all of their connections, and by client actors. It has no clock and sends nothing: its owner asks for the next messages, and
/// passes on what comes back.
///
/// Operations to be decided get consecutive numbers (cids) in the order of submission, so each is performed once and in that
/// order. The operations of one submission go in one request. Reads need no session; they are sent in queries.
///
/// One replica at a time has the session. When that replica is lost, the next one is asked all reads that have no answer. What
/// becomes of the other operations depends on `keep_results`:
/// - if the replicas keep results, the next replica is sent all that has no reply, and returns the results of what was performed
///   already. Refused requests are sent again, too. That costs memory in the replicated state.
/// - otherwise the session is lost, and operations in flight have an unknown outcome. The next session replaces the lost one, so
/// that
///   none of them is performed after anything of the next session.
///
/// Bounds: `outstanding_limit_bytes` of operations, and as many bytes of reads, in `max_queries` queries. One submission may
/// exceed it; the next one is refused.
class client_session {
public:
  using time_point = backoff::time_point;

  static constexpr size_t max_queries = 4096;

  struct options {
    bool keep_results = false;
    std::optional<std::chrono::milliseconds> timeout{}; ///< for a reply; none: operations wait without limit
    std::chrono::milliseconds lifetime{};               ///< replicas end a session that is not used for so long
    size_t outstanding_limit_bytes = 0;
    size_t max_in_flight = SIZE_MAX; ///< operations that were sent and have no reply, unless one submission has more
    uint64_t seed = 0;               ///< for the numbers that name openings
  };

  explicit client_session(options opts) : options_{opts}, random_{opts.seed} {}

  // -- submission. Each takes the operations that `pack` writes to an `operation_writer`, and returns false if there is no room.
  // The replies come with `whose`, and for further operations of the same submission with the numbers after it.

  template <class Pack>
  bool submit(ticket whose, time_point now, Pack pack) {
    if (outstanding_bytes() >= options_.outstanding_limit_bytes)
      return false;
    unsent_.add(pack);
    submissions_.push_back(submission_of(whose, unsent_, now));
    return true;
  }
  template <class Pack>
  bool read(ticket whose, time_point now, Pack pack) {
    if (!has_room_for_reads())
      return false;
    unasked_.add(pack);
    reading_.push_back(submission_of(whose, unasked_, now));
    return true;
  }
  /// In a query of its own, because replicas answer a query with versions from one state, whatever room there is for the answers.
  template <class Pack>
  bool read_alone(ticket whose, time_point now, Pack pack) {
    if (!has_room_for_reads())
      return false;
    operation_buffer alone;
    alone.add(pack);
    auto waiting = submission_of(whose, alone, now);
    to_ask_.push_back(add_query(alone.take_query(next_query_), {waiting}));
    return true;
  }
  /// So much waits that it should be sent now.
  bool full() const { return unsent_.full() || unasked_.full(); }

  // -- for the replica: the next message to send, or `nullopt`

  std::optional<message<schema::Request>> next_request(time_point now);
  std::optional<message<schema::Query>> next_query(time_point now);
  /// Ends the session in order, so that another one can have its place. To be called after `end`.
  std::optional<message<schema::Request>> closing_request();

  // -- from the replica

  void on_opened(const message<schema::Opened>& opened, time_point now, recipient& to);
  /// Returns false if the session is lost. Another one will be opened.
  bool on_responses(const message<schema::Responses>& responses, time_point now, recipient& to);
  void on_answers(const message<schema::Answers>& answers, time_point now, recipient& to);

  /// A replica is reached: from now on messages are for it.
  void begin() { reached_ = true; }
  void lose_replica(recipient& to);
  /// Fails everything that waits.
  void end(recipient& to);
  /// Fails what has timed out, and keeps an idle session alive.
  void on_tick(time_point now, recipient& to);

  // -- to look at

  uint64_t session() const { return session_; } ///< 0: none is open
  uint64_t timed_out() const { return timed_out_; }
  uint64_t submitted() const { return submitted_; }
  /// Submissions to be decided that have no reply.
  size_t waiting() const { return submissions_.size(); }
  bool has_pending_reads() const { return !reading_.empty() || !queries_.empty(); }
  bool idle() const { return submissions_.empty() && !has_pending_reads(); }
  /// Operations that were sent and have no reply.
  size_t in_flight() const { return next_cid_ - first_waiting_cid_; }
  size_t bytes_at_replica() const { return sent_bytes_; }
  size_t outstanding_bytes() const { return sent_bytes_ + unsent_.bytes(); }
  size_t read_bytes() const { return asked_bytes_ + unasked_.bytes(); }

private:
  struct submission {
    ticket whose;
    time_point deadline;
    uint32_t operations;
    uint32_t answered = 0;

    ticket next() const { return whose.connection == 0 ? ticket{} : ticket{whose.connection, whose.number + answered}; }
  };

  struct sent_request {
    uint64_t end_cid;
    message<schema::Request> request;
  };

  struct query {
    std::vector<submission> submissions;
    message<schema::Query> asked;
    size_t complete = 0;   // submissions, from the front
    uint32_t answered = 0; // operations, from the front
    uint32_t received = 0; // replies of the present replica, from the front
  };
  using query_map = std::map<uint64_t, query>;

  submission submission_of(ticket whose, const operation_buffer& in, time_point now);
  bool has_room_for_reads() const { return queries_.size() < max_queries && read_bytes() < options_.outstanding_limit_bytes; }
  size_t sent_submissions() const { return submissions_.size() - unsent_.size(); }
  message<schema::Request> opening(time_point now);
  void fail_unsent(session_failure what, std::string_view why, recipient& to);
  void forget_answered();
  void lose_session(recipient& to, uint64_t refused_from_cid = UINT64_MAX, std::string_view why = {});
  void expire_operations(time_point now, recipient& to);
  void expire_reads(time_point now, recipient& to);
  uint64_t add_query(message<schema::Query> asked, std::vector<submission> submissions);
  void renumber_queries();
  void end_query(query_map::iterator which, session_failure what, recipient& to);
  void remove_query(query_map::iterator which);

  static constexpr std::chrono::milliseconds first_pause{100};
  static constexpr std::chrono::milliseconds last_pause{1000};

  options options_;
  bool reached_ = false;
  uint64_t submitted_ = 0;
  uint64_t timed_out_ = 0;

  // the session
  uint64_t session_ = 0;
  uint64_t first_waiting_cid_ = 1; // the first one without a reply
  uint64_t next_cid_ = 1;          // for what is sent next
  time_point used_{};
  operation_buffer unsent_;
  std::deque<submission> submissions_; // those that were sent, then those in unsent_
  size_t expired_ = 0;                 // so many of them, from the front, have failed already
  std::deque<sent_request> sent_;
  size_t next_sent_ = 0; // from here on they are to be sent again
  size_t sent_bytes_ = 0;
  bool refused_ = false; // they are sent again after a pause
  backoff request_pauses_{first_pause, last_pause};

  // opening one
  std::mt19937_64 random_;
  uint64_t opening_ = 0;  // names it for the replicas: the same until it is answered, so that one session comes of it
  uint64_t replaces_ = 0; // the session that was lost last
  backoff opening_pauses_{first_pause, last_pause};

  // reads
  operation_buffer unasked_; // not asked yet
  std::vector<submission> reading_;
  query_map queries_; // by number
  uint64_t next_query_ = 1;
  std::deque<uint64_t> to_ask_;         // of queries_
  std::vector<uint64_t> refused_reads_; // of queries_: they are asked again after a pause
  backoff read_pauses_{first_pause, last_pause};
  size_t asked_bytes_ = 0; // of queries_
};

} // namespace synod
