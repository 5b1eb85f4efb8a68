// A leader's question whether it may start an election.
#pragma once

#include "synod/actors/role/flow/backoff.hpp"
#include "synod/actors/role/timing.hpp"
#include "synod/messages/roles.hpp"

namespace synod {

/// Collects the acceptors that have lost the active leader too (acceptor/leader_support.hpp). A leader raises its ballot only if
/// they would be a quorum for its scout. Asking the other leaders instead would fail, because two have no majority after a crash.
///
/// A question is repeated in each ping interval. Its answers expire when the next question starts, after `min-timeout`. That
/// time doubles up to `max-timeout`, because a round trip may take longer.
class pre_vote {
public:
  using time_point = backoff::time_point;

  pre_vote(node_id self, timing times) : self_{self}, times_{times} {}

  /// Starts a question unless one is open. Support for the ballot `replaces` does not count, which is for `takeovers`.
  void open(ballot replaces, time_point now) {
    if (is_open(now) && replaces == replaces_)
      return;
    ++number_;
    replaces_ = replaces;
    agreed_.clear();
    lifetime_.tried(now);
    repeat_at_ = now;
  }
  /// Discards the question and its answers.
  void close() { lifetime_ = {times_.min_timeout, times_.max_timeout}; }
  bool is_open(time_point now) const { return !lifetime_.due(now); }
  bool is_for_takeover() const { return replaces_ != ballot{}; }

  /// Returns the message for all acceptors, or null if none is due.
  message<schema::AskPreVote> take_question(time_point now) {
    if (!is_open(now) || now < repeat_at_)
      return {};
    repeat_at_ = now + times_.ping_interval;
    builder<schema::AskPreVote> question;
    question->setNode(self_);
    question->setNumber(number_);
    write(replaces_, question->initReplaces());
    return question.finish();
  }

  /// Returns false if the answer is not for the open question.
  bool add(schema::PreVote::Reader answer, time_point now) {
    if (!is_open(now) || answer.getNumber() != number_)
      return false;
    agreed_.insert(answer.getAcceptor());
    return true;
  }
  const node_set& agreed() const { return agreed_; }

private:
  node_id self_;
  timing times_;
  uint64_t number_ = 0;
  ballot replaces_;
  node_set agreed_;
  backoff lifetime_{times_.min_timeout, times_.max_timeout};
  time_point repeat_at_{};
};

} // namespace synod
