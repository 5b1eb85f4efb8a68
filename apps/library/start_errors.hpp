// Turns the errors of the lower layers into exceptions.
#pragma once

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/disk_errors.hpp"
#include "synod/apps/library/errors.hpp"

#include <caf/expected.hpp>

namespace synod {

/// Throws `problem` as a `start_error`, if it is an error. A missing permission is bad input, because no restart supplies it.
inline void throw_if(const caf::error& problem) {
  if (problem)
    throw start_error{text_of(problem), problem == caf::sec::invalid_argument || is_forbidden(problem)};
}

/// Returns the value, or throws the error like `throw_if`.
template <class Value>
Value value_or_throw(caf::expected<Value> result) {
  if (!result)
    throw_if(result.error());
  return std::move(*result);
}

/// Returns the exception for wrong options, files or data.
inline start_error bad_input(const std::string& text) {
  return {text, true};
}

/// Returns the exception for a failure of the host, after which another attempt may succeed.
inline start_error host_failure(const std::string& text) {
  return {text, false};
}

} // namespace synod
