// Aligns arguments for state machines that read them in place.
#pragma once

#include "synod/messages/operations.hpp"

#include <vector>

namespace synod {

/// The arguments of a command, aligned as `machine_traits::needs_aligned_arguments` describes.
class aligned_arguments {
public:
  /// `command` must outlive this object.
  aligned_arguments(arguments command, bool is_needed) : aligned_{command} {
    if (is_needed)
      align();
  }
  aligned_arguments(const aligned_arguments&) = delete;
  aligned_arguments& operator=(const aligned_arguments&) = delete;

  operator arguments() const { return aligned_; }

private:
  void align();

  arguments aligned_;
  std::vector<std::string_view> views_;
  std::vector<uint64_t> words_;
};

} // namespace synod
