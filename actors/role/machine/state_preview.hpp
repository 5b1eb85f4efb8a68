// Lets the web UI show a part of a replica's state.
#pragma once

#include "synod/messages/operations.hpp"

namespace synod {

/// An optional interface (`machine_traits::preview`). Only synod-dev and the simulator use it, between two batches. They cannot
/// use `query`, which counts as work and would change the run.
class state_preview {
public:
  /// Longer keys and values need not be complete.
  static constexpr size_t max_text_bytes = 256;

  struct named_value {
    std::string key;
    std::string value; ///< for people; may have any bytes
  };

  /// Returns the present values of the keys that `command` names. Must be quick, and must neither throw nor change anything.
  /// The command is not validated, and may lack its last arguments. An argument above `max_text_bytes` may be cut.
  virtual std::vector<named_value> preview(arguments command) const = 0;

protected:
  ~state_preview() = default;
};

} // namespace synod
