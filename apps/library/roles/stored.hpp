// A value that a role keeps through crashes.
#pragma once

#include "synod/apps/library/encoding.hpp"
#include "synod/apps/library/roles/role.hpp"

#include <deque>

namespace synod {

/// The part of `stored` that does not depend on the value's type.
class basic_stored {
public:
  static constexpr size_t max_bytes = 16u << 10; ///< of the encoded value
  static constexpr size_t max_callbacks = 1024;  ///< that wait for the disk

  basic_stored(const basic_stored&) = delete;

protected:
  /// \cond
  explicit basic_stored(basic_role& owner);
  ~basic_stored() = default;

  /// Passes the value in the file to `decode`. Creates a missing file with `initial`.
  void open(const std::string& name, const encoding::type_facts& type, std::string initial,
            const std::function<void(std::string_view)>& decode);
  void store(std::string bytes, std::function<void()> on_durable);
  /// \endcond

private:
  void write_next();

  basic_role& owner_;
  std::filesystem::path path_;
  std::string layout_;                   // of the value's type
  std::optional<std::string> unwritten_; // the latest value, unless its write has started
  bool is_writing_ = false;
  std::deque<std::function<void()>>& callbacks_; // The role drops them when it stops.
};

/// A value of a role on stable storage (PMMC section 4.3), such as the ballot of your own acceptor. `T` is any type that a
/// command may contain. The value is not replicated: it lives in the file `ROLE/NAME` of the node's data directory, and in no
/// backup. A node that loses that directory starts with the initial value. A later release may append fields to `T`.
template <class T>
class stored : public basic_stored {
public:
  /// Reads the value, or stores `initial` at the first start. Blocks. The object must be a member of `owner`, which must be no
  /// singleton. Throws `start_error` if the disk fails, if both copies in the file are damaged, or if `T` has changed otherwise.
  stored(basic_role& owner, const std::string& name, T initial = {}) : basic_stored{owner}, value_(std::move(initial)) {
    open(name, encoding::facts_of<T>(), encoding::encode(value_),
         [this](std::string_view bytes) { value_ = encoding::decode<T>(bytes); });
  }

  /// Returns the latest value, which may not be durable. Reveal it to others only from a callback of `set`.
  const T& value() const { return value_; }

  /// Replaces the value at once, and calls `on_durable` when it or a later value is synced. Callbacks run in order. While the
  /// disk is full, a value that has grown may have to wait. Any other failure of the disk stops the node.
  ///
  /// Throws `std::length_error` above `max_bytes`, or for a callback while `max_callbacks` are waiting. The old value then stays.
  void set(T next, std::function<void()> on_durable = {}) {
    store(encoding::encode(next), std::move(on_durable));
    value_ = std::move(next);
  }

private:
  T value_;
};

} // namespace synod
