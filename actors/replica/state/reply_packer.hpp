// Packs the replies to consecutive commands into messages of bounded size.
#pragma once

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/actors/role/machine/state_machine.hpp"
#include "synod/messages/message.hpp"

#include <algorithm>
#include <memory>

namespace synod {

/// Replies to a session's commands, <session, first_cid + i>.
struct commands_format {
  using schema = synod::schema::CommandReplies;
  static constexpr const char* too_large = "ERR the command was performed, its reply is larger than the limit of 60 MiB";
  static constexpr auto too_large_kind = error_kind::UNMARKED;
  /// The error that replaces each reply if flow control blocks the client. Null means that replies are sent regardless.
  static constexpr const char* client_too_slow =
    "ERR the command was performed, its reply was not kept: the client reads too slowly";

  uint64_t session;
  uint64_t first_cid;
  void begin(schema::Builder part, unsigned first) const {
    part.setSession(session);
    part.setFirstCid(first_cid + first);
  }
};

/// Replies to the operations of a query.
struct query_format {
  using schema = synod::schema::QueryReplies;
  static constexpr const char* too_large = "ERR the reply is larger than the limit of 60 MiB";
  static constexpr auto too_large_kind = error_kind::FAILED;
  static constexpr const char* client_too_slow = nullptr; // Reads wait between messages instead.

  uint64_t number;
  void begin(schema::Builder part, unsigned first) const {
    part.setNumber(number);
    part.setFirst(first);
  }
};

/// The destination of reply messages.
template <class Format>
class reply_sink {
public:
  virtual ~reply_sink() = default;
  /// Returns whether flow control allows another message to the client.
  virtual bool can_send() = 0;
  /// Adds the ack offset and sends the message, even if `can_send` is false.
  virtual void send(builder<typename Format::schema>& part) = 0;
};

/// A message that outgrows its first allocation is copied as a whole. The previous message predicts the size of the next one.
struct recent_replies {
  size_t mean_bytes = 0;
};

/// Collects the replies to consecutive operations. Sends a message when it has `max_replies` or has reached `full_bytes`.
///
/// A reply above `reply_limit_bytes` is replaced by `Format::too_large`. If flow control blocks the client, all replies of a
/// message are replaced by `Format::client_too_slow`.
template <class Format>
class reply_packer {
public:
  static constexpr unsigned max_replies = 1024;
  static constexpr auto& full_bytes = shrinkable<"replica: bytes of a message with replies", 1u << 20, 64>();

  /// Prepares for `count` replies, starting with the operation at index `first` of the request or query. `recent`, if given,
  /// carries the size of replies from one packer to the next.
  reply_packer(Format format, unsigned first, unsigned count, reply_sink<Format>& sink, recent_replies* recent = nullptr)
    : format_{format}, first_{first}, left_{count}, sink_{sink}, recent_{recent} {}

  /// Returns whether the next reply starts a new message.
  bool at_boundary() {
    leave_out_if_too_large();
    return !built_ || used_ == replies_.size() || bytes() >= full_bytes;
  }

  /// Returns the writer for the next reply, which is valid until the next call.
  reply next() {
    if (at_boundary())
      begin();
    budget_ = reply_budget{reply_limit_bytes};
    return reply{replies_[used_++], budget_};
  }

  /// Drops the reply that `next` has returned last. Only `finish` may follow.
  void take_back() {
    budget_ = reply_budget{reply_limit_bytes};
    if (--used_ == 0)
      built_.reset();
  }

  /// Adds the mean time of a command to the current message. Requires a call of `next`.
  void set_command_time(uint64_t nanoseconds) {
    (*built_)->setCommandTime(static_cast<uint16_t>(std::min<uint64_t>(nanoseconds / 1000, UINT16_MAX)));
  }

  /// Sends the current message, if there is one.
  void finish() {
    if (!built_)
      return;
    leave_out_if_too_large();
    check_invariant(bytes() + sizeof(capnp::word) <= message_limit_bytes, "reply", "{} replies take {} bytes", used_, bytes());
    (*built_)->setReplyCount(used_);
    if (recent_)
      recent_->mean_bytes = bytes() / used_;
    if (Format::client_too_slow && !sink_.can_send())
      refuse(Format::client_too_slow);
    else
      sink_.send(*built_);
    built_.reset();
    first_ += used_;
    left_ -= used_;
  }

private:
  using message_builder = builder<typename Format::schema>;

  static constexpr size_t expected_reply_bytes = 48;
  static constexpr size_t refusal_bytes = 128; // of one reply

  size_t bytes() { return built_->sizeInWords() * sizeof(capnp::word); }

  void begin() {
    finish();
    init(std::min(left_, max_replies));
    used_ = 0;
  }

  void init(unsigned count) {
    auto predicted_bytes = recent_ && recent_->mean_bytes > expected_reply_bytes ? recent_->mean_bytes / 16 * 17 : 0;
    built_ = std::make_unique<message_builder>(
      64 + expected_reply_bytes * count + std::min({predicted_bytes * count, full_bytes + predicted_bytes, 2 * full_bytes}));
    format_.begin(**built_, first_);
    replies_ = (*built_)->initReplies(count);
  }

  /// Replaces an oversized last reply by an error. Rebuilds the message, because Cap'n Proto does not free the bytes already
  /// written.
  void leave_out_if_too_large() {
    if (!budget_.exceeded())
      return;
    budget_ = reply_budget{reply_limit_bytes};
    mark_rare<"replica: replaces a reply that is too large">();
    auto oversized = std::move(built_);
    auto before = replies_;
    init(before.size());
    for (unsigned i = 0; i + 1 < used_; ++i)
      replies_.setWithCaveats(i, before[i].asReader());
    reply{replies_[used_ - 1]}.error(Format::too_large, Format::too_large_kind);
  }

  void refuse(const char* why) {
    mark_rare<"replica: drops replies for a slow client">();
    message_builder refusal{64 + refusal_bytes * used_};
    format_.begin(*refusal, first_);
    refusal->setReplyCount(used_);
    for (auto placeholder : refusal->initReplies(used_))
      placeholder.setError(why);
    sink_.send(refusal);
  }

  Format format_;
  unsigned first_; // index of the first operation in the current message
  unsigned left_;
  reply_sink<Format>& sink_;
  recent_replies* recent_;
  std::unique_ptr<message_builder> built_;
  capnp::List<schema::Reply>::Builder replies_;
  unsigned used_ = 0;
  reply_budget budget_{reply_limit_bytes}; // of the last reply
};

} // namespace synod
