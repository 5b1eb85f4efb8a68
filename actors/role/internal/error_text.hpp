// Converts errors to text for users.
#pragma once

#include <caf/error.hpp>

#include <exception>
#include <string>

namespace synod {

/// Returns the error's message, or the name of its code if it has no message. The result is never empty.
std::string text_of(const caf::error& problem);

/// Returns the message of an exception. Also works outside a catch block.
std::string text_of(const std::exception_ptr& thrown);

} // namespace synod
