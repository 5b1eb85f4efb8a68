// How a state machine writes the reply to a command.
#pragma once

#include "synod/messages/client.capnp.h"
#include "synod/messages/message.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace synod {

/// Limits the size of a reply while it is written. Content above the limit is dropped. The owner of the budget must check
/// `exceeded` afterwards and send an error instead.
class reply_budget {
public:
  explicit reply_budget(size_t bytes) : limit_{bytes} {}

  /// Charges `bytes` to the budget. Returns false if the budget is exceeded; later calls then fail, too.
  bool take(size_t bytes) {
    taken_ += bytes;
    return taken_ <= limit_;
  }
  bool exceeded() const { return taken_ > limit_; }
  /// Returns the charged bytes, including those of dropped content.
  size_t taken() const { return taken_; }
  /// Restores an earlier value of `taken()`.
  void back_to(size_t taken) { taken_ = taken; }

private:
  size_t limit_;
  size_t taken_ = 0;
};

/// The maximum size of the reply to a command or transaction. Leaves space for the other fields within the message size limit.
constexpr size_t reply_limit_bytes = 60u << 20;

/// The reply to a command that has thrown an exception.
constexpr const char* command_failed_error = "ERR the command failed; the node's log has the reason";

/// The reply to a write between `synod-ctl release-engine` and `raise-version`.
constexpr const char* engine_released_error =
  "TRYAGAIN the engine is released until synod-ctl raise-version: the command was not performed";

/// The reply to a command that the client's replica knows only from a snapshot, or whose kept result was dropped.
constexpr const char* result_not_kept_error = "ERR the command was performed, its result is no longer kept";

using error_kind = schema::Reply::ErrorKind;

/// The first version of the rules under which sessions keep the `error_kind` of a reply.
constexpr uint16_t first_rules_with_error_kinds = 2;

/// Writes the reply to one command. Call at most one setter; the default is nil. Setters copy their argument. On a replica where
/// no client waits for the reply, they do nothing. Do not keep this object after `apply` or `query` returns.
class reply {
public:
  static constexpr size_t element_bytes = 24; ///< charged for each element of an array
  static constexpr size_t text_bytes = 16;    ///< charged for each text and array, in addition to its content

  reply() = default;
  explicit reply(schema::Reply::Builder target) : target_{target} {}
  /// All elements of the reply share `budget`, which must outlive them.
  reply(schema::Reply::Builder target, reply_budget& budget) : target_{target}, budget_{&budget} {}

  void nil() {
    if (target_)
      target_->setNil();
  }
  void status(const char* text) {
    if (fits(std::char_traits<char>::length(text)))
      target_->setStatus(text);
  }
  /// Sets an error. The text starts with the error code: "ERR no such account".
  void error(const std::string& text) {
    if (fits(text.size()))
      target_->setError(text.c_str());
  }
  /// Sets an error that says what has become of the command.
  void error(const std::string& text, error_kind kind) {
    error(text);
    mark_error(kind);
  }
  /// Gives an error without a kind this one. Leaves all other replies unchanged.
  void mark_error(error_kind kind) {
    if (target_ && target_->isError() && target_->getErrorKind() == error_kind::UNMARKED)
      target_->setErrorKind(kind);
  }
  void integer(int64_t number) {
    if (target_)
      target_->setInteger(number);
  }
  void bulk(std::string_view bytes) {
    if (fits(bytes.size()))
      target_->setBulk(as_data(bytes));
  }
  /// Sets Redis's null array.
  void no_array() {
    if (target_)
      target_->setNoArray();
  }
  /// Sets a copy of `other`.
  void copy(schema::Reply::Reader other);
  /// Sets an array of `size` replies. Write each of them through `element`.
  void array(size_t size) {
    if (fits(size * element_bytes))
      elements_ = target_->initArray(static_cast<unsigned>(size));
  }
  /// States what the array or the bulk string means, so that a gateway can use a more specific type of its protocol.
  void shape(schema::Reply::Shape meaning) {
    if (target_)
      target_->setShape(meaning);
  }
  reply element(size_t index) {
    return elements_ ? reply{(*elements_)[static_cast<unsigned>(index)], budget_} : reply{std::nullopt, budget_};
  }

  /// Calls `write` with a writer that is limited by `budget` instead. That writer counts its bytes even where no client waits, so
  /// a state machine may act on the size of a reply.
  template <class Write>
  void measure(reply_budget& budget, Write write) {
    auto before = budget.taken();
    write(reply{target_, &budget});
    if (budget_)
      budget_->take(budget.taken() - before);
  }

  /// Returns the bytes charged to the shared budget.
  size_t taken() const { return budget_ ? budget_->taken() : 0; }
  /// Replaces the reply with an error. `taken` is the value of `taken()` before the reply was written.
  void replace_by_error(const char* text, size_t taken) {
    if (budget_)
      budget_->back_to(taken);
    shape(schema::Reply::Shape::PLAIN);
    error(text);
  }

  /// Returns false if the reply will be discarded. The state machine may then skip building it, but must make the same changes.
  bool wanted() const { return budget_ ? !budget_->exceeded() : target_.has_value(); }

private:
  reply(std::optional<schema::Reply::Builder> target, reply_budget* budget) : target_{target}, budget_{budget} {}

  bool fits(size_t bytes) { return (!budget_ || budget_->take(text_bytes + bytes)) && target_; }

  std::optional<schema::Reply::Builder> target_;
  std::optional<capnp::List<schema::Reply>::Builder> elements_;
  reply_budget* budget_ = nullptr; // null for no limit
};

} // namespace synod
