// The destination of a snapshot that is written in one call.
#pragma once

#include <memory>
#include <string>
#include <string_view>

/// \cond
namespace synod {

/// Receives a snapshot in order. Each function may let other actors run, or throw to abandon the snapshot.
class snapshot_sink {
public:
  /// A copy of a part of the state, which can be encoded while the state changes.
  class part {
  public:
    virtual ~part() = default;
    /// Returns about this many further bytes. Requires that the part is not `empty`.
    virtual std::string take(size_t bytes) = 0;
    virtual bool empty() const = 0;
    /// Returns the memory that only this copy retains.
    virtual size_t held_bytes() const = 0;
  };

  static constexpr size_t chunk_bytes = 256u << 10; ///< the preferred size

  virtual void write(std::string_view chunk) = 0;
  virtual void write_later(std::unique_ptr<part> copied) = 0;
  /// Reports work that takes as long as the encoding of this many bytes. Output must follow.
  virtual void count_work(size_t bytes) = 0;

protected:
  ~snapshot_sink() = default;
};

} // namespace synod
/// \endcond
