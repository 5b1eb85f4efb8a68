// Creates errors, and converts them to text for users.
#pragma once

#include <caf/error.hpp>

#include <exception>
#include <string>

namespace synod {

/// Returns an error for bad options, files or data. Retrying does not help, so a program exits with status 2.
caf::error invalid_input(std::string text);
/// Returns an error for a failure of the host or the network. Retrying may help, so a program exits with status 1.
caf::error runtime_failure(std::string text);
/// Returns an error of the same kind as `cause`, whose text starts with `context` and a colon.
caf::error with_context(const std::string& context, const caf::error& cause);

/// Returns the error's message, or the name of its code if it has no message. The result is never empty.
std::string text_of(const caf::error& problem);

/// Returns the message of an exception. Also works outside a catch block.
std::string text_of(const std::exception_ptr& thrown);

} // namespace synod
