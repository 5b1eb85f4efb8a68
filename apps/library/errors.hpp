// The exceptions of the library.
#pragma once

#include <exception>
#include <functional>
#include <stdexcept>
#include <string>
#include <utility>

namespace synod {

/// The base of Synod's exceptions. Mistakes of the program, such as waiting in the loop's thread, are a `std::logic_error`
/// instead.
class error : public std::runtime_error {
public:
  using std::runtime_error::runtime_error;

  /// Returns false if the failed call has certainly had no effect, and will have none.
  virtual bool may_have_been_performed() const { return false; }
};

/// A node cannot start, a client cannot connect, or a restore has failed.
class start_error : public error {
public:
  start_error(const std::string& text, bool is_bad_input) : error{text}, is_bad_input_{is_bad_input} {}

  /// Returns true if the options, the cluster file or the data directory are wrong, so that another attempt would fail too.
  bool is_bad_input() const { return is_bad_input_; }

private:
  bool is_bad_input_;
};

/// The command was not performed, and never will be. Calling it again is safe.
class not_performed : public error {
public:
  using error::error;
};

/// The client's node has stopped, or the subscription was closed.
class stopped : public not_performed {
public:
  using not_performed::not_performed;
};

/// The command was not performed, because the tenure that it carries has ended.
class stale_token : public not_performed {
public:
  using not_performed::not_performed;
};

/// The call has no result. The command may have been performed, or may be performed later, but at most once.
class outcome_unknown : public error {
public:
  using error::error;
  bool may_have_been_performed() const override { return true; }
};

/// The state machine has performed the command and returned an error. An `apply` or `query` may throw this exception to send its
/// text to the caller. Changes up to the exception remain, so check before you change. Only SQLite undoes them.
class command_error : public error {
public:
  explicit command_error(const std::string& text, int code = 0) : error{text}, code_{code} {}

  /// Returns the number that the state machine has chosen, or 0. A Redis client receives it as `REFUSED [code] text`.
  int code() const { return code_; }
  bool may_have_been_performed() const override { return true; }

private:
  int code_;
};

/// The command has crashed every replica, or has exceeded their time or memory. It was not performed, and never will be. The same
/// call would stop the cluster again, so this is no `not_performed`.
class command_interrupted : public error {
public:
  using error::error;
};

/// For `enclose` of a state on disk: a write has failed on all replicas, and the database has therefore undone all changes since
/// its last commit. Synod performs the successful writes since then again. The write then fails with `cause`.
class transaction_lost : public error {
public:
  explicit transaction_lost(std::exception_ptr why)
    : error{"the database has undone its open transaction"}, cause{std::move(why)} {}

  std::exception_ptr cause;
  /// If set, returns a better cause after those writes, so that it can read their data. It must not throw.
  std::function<std::exception_ptr()> explain{};
};

/// The next notifications of a subscription are no longer kept. Read the state with its position, and subscribe from there.
class truncated : public error {
public:
  using error::error;
};

/// The cluster does not contain a subscription's position, for example because it was restored from an older backup.
class unknown_position : public error {
public:
  using error::error;
};

/// Bytes do not encode a value of the expected type.
class decode_error : public error {
public:
  using error::error;
};

} // namespace synod
