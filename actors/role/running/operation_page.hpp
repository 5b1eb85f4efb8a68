// The part of a replica's memory that outlasts its process.
#pragma once

#include "synod/actors/role/running/frontier_note.hpp"

#include <caf/expected.hpp>

#include <atomic>
#include <memory>

namespace synod {

/// Has all that is needed to derive the note at any moment, so that a dying process need not cooperate. Only `operation_tracker`
/// reads and writes the fields. A new page has only zeros.
struct operation_page {
  static constexpr uint64_t present_layout = 0x5359'4e4f'4450'0001; ///< raise it with each change of the fields

  uint64_t layout = 0;
  frontier_note::words inherited{}; ///< from the previous process
  frontier_note::words frozen{};    ///< valid once the process has fixed its note
  std::atomic<slot_number> slot{0}; ///< with `offset`: the latest operation that has started
  std::atomic<uint64_t> offset{0};
  std::atomic<slot_number> slot_out_at_first_read{0};
  std::atomic<bool> is_running{false};
  std::atomic<uint8_t> facts{0};
  std::atomic<bool> has_shared_turn{false}; ///< see `retry_gate`
};

/// The pages of a host. They must end with its kernel, because an older content could make a replica abstain from an operation
/// that it has performed. Each page has a *token*: a number that no other page has had, and that is not 0.
class shared_pages {
public:
  struct named_page {
    uint64_t token = 0;
    std::shared_ptr<operation_page> page{};
  };

  /// A host may have several *places* for pages. Any number selects one of them, and the next number another one.
  virtual caf::expected<named_page> create(uint64_t place) = 0;
  /// Returns null if the page does not exist, cannot be trusted, or is still in use, as by the original of a copied directory.
  virtual std::shared_ptr<const operation_page> find(uint64_t token) = 0;
  virtual bool exists(uint64_t token) = 0;
  /// Returns a number that changes when the kernel restarts, or 0 if it is unknown.
  virtual uint64_t boot_id() = 0;
  /// Ignores errors. Pointers to the page stay valid.
  virtual void remove(uint64_t token) = 0;

protected:
  ~shared_pages() = default;
};

} // namespace synod
