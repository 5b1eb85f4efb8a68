// The client's side of a session with the replicas.
#pragma once

#include "synod/actors/client/operation_buffer.hpp"
#include "synod/actors/client/write_window.hpp"
#include "synod/actors/role/events.hpp"
#include "synod/actors/role/flow/backoff.hpp"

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

struct command_id;

/// Identifies an operation. The recipient gets the ticket back with the reply.
struct ticket {
  uint64_t connection = 0; ///< 0 if no connection waits for the reply
  uint64_t number = 0;     ///< chosen by the connection
};

/// Why an operation has no reply.
enum class session_failure : uint8_t {
  not_sent,          ///< not performed: could not be sent within the timeout
  refused,           ///< not performed: `why` has the reason, or is empty if the replica's queue was full
  too_many_sessions, ///< not performed: the replicas' session limit is reached
  timed_out,         ///< perhaps performed: it was sent, and no reply came within the timeout
  session_lost,      ///< perhaps performed, but never after an operation of the next session
  not_read,          ///< a read was not answered within the timeout
  read_refused,      ///< a read was not answered: too many wait at the replica
};

/// Receives the outcomes of operations. Must ignore a late reply to an operation that has timed out.
class recipient {
public:
  virtual ~recipient() = default;

  virtual void deliver(ticket origin, schema::Reply::Reader reply) = 0;
  virtual void fail(ticket origin, session_failure failure, std::string_view why) = 0;
};

/// Submits a client's operations to the replicas (PMMC section 2.1, explanations/sessions.md). A gateway uses one session for all
/// its connections, and each client actor has its own. This class has no clock and sends nothing. Its owner polls for outgoing
/// messages and passes in the replies.
///
/// Operations to be decided get consecutive numbers (cids), so each is performed once and in the order of submission. The
/// operations of one submission travel in one request. Reads need no session and travel in queries.
///
/// The session uses one replica at a time. If that replica is lost, all unanswered reads go to the next one. For the other
/// operations, `keep_results` selects the behaviour:
/// - If true, unanswered requests go to the next replica, which returns the kept results of operations already performed. Refused
///   requests are retried, too. This costs memory in the replicated state.
/// - If false, the session is lost, and operations in flight have an unknown outcome. The next session replaces the lost one, so
///   no old operation is performed after a new one. The owner must send Alive in each round of its node's probes.
///   After a fence, the replicas have skipped all operations in flight. These become unsent again, and wait for the next session.
///
/// Bounds: `outstanding_limit_bytes` of operations, the same amount of reads, and `max_queries` queries. One submission may
/// exceed a limit; the next one is refused.
class client_session {
public:
  using time_point = backoff::time_point;

  static constexpr size_t max_queries = 4096;

  struct options {
    bool keep_results = false;
    std::optional<std::chrono::milliseconds> timeout{}; ///< for a reply; `nullopt` waits forever
    std::chrono::milliseconds lifetime{};               ///< replicas expire a session after this idle time
    size_t outstanding_limit_bytes = 0;
    size_t max_in_flight = SIZE_MAX; ///< sent, unanswered operations; a single submission may exceed this
    uint64_t seed = 0;               ///< for the random numbers that identify open requests
    /// Each `read` has one operation and needs no order, so the late answer of an earlier replica is valid.
    bool has_independent_reads = false;
    bool has_write_window = false; ///< a `write_window` may lower `max_in_flight`
    bool takes_packed = false;     ///< the recipient can read packed replies
  };

  /// The session reports ignored replies and delayed requests to `events`, its owner's reporter.
  explicit client_session(options opts, event_reporter events = {}) : options_{opts}, events_{events}, random_{opts.seed} {}

  // -- submission
  // Each function queues the operations that `pack` writes to an `operation_writer`, or returns false if a limit is reached. The
  // first reply carries the ticket `origin`; further replies of the submission carry the following numbers.

  template <class Pack>
  bool submit(ticket origin, time_point now, Pack pack) {
    if (!can_submit())
      return false;
    unsent_.add(pack);
    submissions_.push_back(submission_of(origin, unsent_, now));
    return true;
  }
  /// Reads stay in order only within a connection, so that large replies to one connection do not delay the others.
  template <class Pack>
  bool read(ticket origin, time_point now, Pack pack) {
    if (!can_read())
      return false;
    unsent_reads_.add(pack);
    read_submissions_.push_back(submission_of(origin, unsent_reads_, now));
    return true;
  }
  /// Uses a separate query, which stays in order only with other such queries. Replicas answer a query that asks for versions
  /// from one state, regardless of its size.
  template <class Pack>
  bool read_alone(ticket origin, time_point now, Pack pack) {
    if (!can_read())
      return false;
    operation_buffer alone;
    alone.add(pack);
    auto waiting = submission_of(origin, alone, now);
    queries_to_send_.push_back(add_query(alone.take_query(next_query_), {waiting}));
    return true;
  }
  bool can_submit() const { return outstanding_bytes() < options_.outstanding_limit_bytes; }
  bool can_read() const { return queries_.size() < max_queries && read_bytes() < options_.outstanding_limit_bytes; }
  /// Returns the error with which a replica has refused the latest attempt to open a session, or an empty text.
  const std::string& refusal() const { return refusal_; }
  /// Returns whether a full message is queued and should be sent now.
  bool full() const { return unsent_.full() || unsent_reads_.full(); }

  // -- for the replica: the next message to send, or `nullopt`

  std::optional<message<schema::Request>> next_request(time_point now);
  std::optional<message<schema::Query>> next_query(time_point now);
  /// Returns the request that frees the session at the replicas, or `nullopt` if no session is open. Call it after `end`.
  std::optional<message<schema::Request>> closing_request();

  /// Returns the message that names the first awaited read. If the client `leaves` the replica, it awaits none.
  message<schema::Awaiting> make_check(bool leaves = false);
  /// Returns whether a check may save the replica some reads that were withdrawn, or that an earlier replica has answered.
  bool needs_check() const { return checked_.first < doubtful_below_ && checked_ != first_awaited(); }

  /// Writes the session into the message that keeps it open. Only a session without `keep_results` needs that message.
  void write(schema::Alive::Builder alive) const;

  // -- from the replica

  /// Returns whether `on_opened` would start to use this session.
  bool accepts(schema::Opened::Reader opened) const {
    return open_number_ != 0 && opened.getNumber() == open_number_ && opened.isSession();
  }
  void on_opened(const message<schema::Opened>& opened, time_point now, recipient& to);
  /// Returns false if the session is lost. Another one will be opened.
  bool on_command_replies(const message<schema::CommandReplies>& replies, time_point now, recipient& to);
  void on_query_replies(const message<schema::QueryReplies>& replies, time_point now, recipient& to);

  /// Starts producing messages. Call it when a replica is reachable.
  void begin() { has_replica_ = true; }
  /// Stops producing messages until the next `begin`. The class comment describes the effect on pending operations.
  void lose_replica(recipient& to);
  /// Fails all pending operations.
  void end(recipient& to);
  /// Gives up the session, and fails all operations to be decided, also the unsent ones. Reads continue.
  void abandon(recipient& to);
  /// Fails operations that have timed out, and keeps an idle session alive. `grace` adds to the timeout in this call.
  void on_tick(time_point now, recipient& to, std::chrono::milliseconds grace = {});
  /// Returns the earliest deadline of a write without an outcome, or `time_point::max()`.
  time_point first_deadline() const {
    return expired_ < submissions_.size() ? submissions_[expired_].deadline : time_point::max();
  }
  /// Fails the unsent operations of the connections for which `is_gone` returns true, with `not_sent`.
  void drop_unsent(const std::function<bool(uint64_t connection)>& is_gone, recipient& to);
  /// Returns when the oldest operation or read without a reply was submitted, or `nullopt`. Requires `options::timeout`.
  std::optional<time_point> waits_since() const;
  /// Removes the reads and the unsent operations of these ascending `ticket::connection`s. Returns the connections of the
  /// removed submissions in ascending order; these get no outcome. Requires that `options::timeout` is not set.
  std::vector<uint64_t> withdraw(const std::vector<uint64_t>& connections);

  // -- status

  uint64_t session() const { return session_; } ///< 0 if no session is open
  uint64_t timed_out() const { return timed_out_; }
  uint64_t submitted() const { return submitted_; }
  /// Returns the number of unanswered submissions, excluding reads.
  size_t waiting() const { return submissions_.size(); }
  bool has_pending_reads() const { return !read_submissions_.empty() || !queries_.empty(); }
  /// Returns the `ticket::connection` of each sent, unanswered read, oldest first.
  std::vector<uint64_t> readers() const;
  /// Calls `use` for each sent, unanswered submission, with its `ticket::connection` and its next operation.
  void for_each_in_flight(const std::function<void(uint64_t connection, const command_id&)>& use) const;
  bool idle() const { return submissions_.empty() && !has_pending_reads(); }
  /// Returns the number of sent, unanswered operations, excluding reads.
  size_t in_flight() const { return next_cid_ - first_waiting_cid_; }
  /// Returns whether some of these operations have not timed out.
  bool awaits_replies() const { return expired_ < sent_submissions(); }
  size_t bytes_at_replica() const { return sent_bytes_; }
  size_t outstanding_bytes() const { return sent_bytes_ + unsent_.bytes(); }
  size_t read_bytes() const { return query_bytes_ + unsent_reads_.bytes(); }

private:
  struct submission {
    ticket origin;
    time_point deadline;
    uint32_t operations;
    uint32_t bytes;
    uint32_t answered = 0;
    uint32_t index = 0; // of its first operation in a query

    ticket next() const { return origin.connection == 0 ? ticket{} : ticket{origin.connection, origin.number + answered}; }
  };

  struct sent_request {
    uint64_t end_cid;
    message<schema::Request> request;
  };

  struct query {
    std::vector<submission> submissions;
    message<schema::Query> request;
    size_t complete = 0; // number of answered submissions
    bool is_independent = false;

    /// Returns the index at which the first incomplete submission starts.
    uint32_t first_awaited() const;
  };
  using read_position = std::pair<uint64_t, uint32_t>; // the number of a query, and the index of an operation
  using query_map = std::map<uint64_t, query>;

  submission submission_of(ticket origin, const operation_buffer& in, time_point now);
  size_t sent_submissions() const { return submissions_.size() - unsent_.size(); }
  message<schema::Request> open_request(time_point now);
  void fail_unsent(session_failure failure, std::string_view why, recipient& to);
  void forget_answered();
  void lose_session(recipient& to, uint64_t refused_from_cid = UINT64_MAX, std::string_view why = {});
  void take_back_sent(recipient& to);
  void leave_session();
  void expire_operations(time_point now, recipient& to);
  void expire_reads(time_point now, recipient& to);
  uint64_t add_query(message<schema::Query> request, std::vector<submission> submissions);
  read_position first_awaited() const;
  void repeat_queries();
  void fail_query(query_map::iterator position, session_failure failure, recipient& to);
  void remove_query(query_map::iterator position);

  static constexpr std::chrono::milliseconds first_pause{100};
  static constexpr std::chrono::milliseconds last_pause{1000};

  options options_;
  event_reporter events_;
  bool has_replica_ = false;
  uint64_t submitted_ = 0;
  uint64_t timed_out_ = 0;

  // the session
  uint64_t session_ = 0;
  uint64_t opened_by_ = 0;         // the number of its open request
  uint64_t first_waiting_cid_ = 1; // the first cid without a reply
  uint64_t next_cid_ = 1;          // of the next operation to send
  time_point last_used_{};
  operation_buffer unsent_;
  std::deque<submission> submissions_; // those that were sent, then those in unsent_
  size_t expired_ = 0;                 // number of leading submissions that have timed out
  std::deque<sent_request> sent_;
  size_t next_sent_ = 0; // index of the first request in sent_ that must be resent
  size_t sent_bytes_ = 0;
  write_window window_;
  bool refused_ = false; // resend all of sent_ after a pause
  backoff request_pauses_{first_pause, last_pause};

  // opening a session
  std::mt19937_64 random_;
  std::string refusal_;
  uint64_t open_number_ = 0;    // identifies the open request; retries reuse it, so that they open only one session
  uint64_t replaces_ = 0;       // the session that was lost last
  uint64_t skipped_from_ = 0;   // for its `Open.skippedFrom`
  uint32_t repeated_bytes_ = 0; // for `Alive.repeatedBytes`
  backoff opening_pauses_{first_pause, last_pause};

  // reads
  operation_buffer unsent_reads_;
  std::vector<submission> read_submissions_; // the submissions in unsent_reads_
  query_map queries_;                        // by number
  uint64_t next_query_ = 1;
  std::deque<uint64_t> queries_to_send_; // keys of queries_
  std::vector<uint64_t> refused_reads_;  // keys of queries_, to resend after a pause
  backoff read_pauses_{first_pause, last_pause};
  size_t query_bytes_ = 0;      // total size of queries_
  read_position checked_{};     // the replica has no reads before this one
  uint64_t doubtful_below_ = 0; // queries with lower numbers may have reads that are not awaited
};

} // namespace synod
