// Lets std::format print the values of the library.
#pragma once

#include "synod/apps/library/embedding/node.hpp"

#include <format>

/// \cond
/// Prints the result of `to_string`. A program's own specialization for one of these types has precedence.
template <class Value>
  requires std::same_as<Value, synod::position> || std::same_as<Value, synod::ballot> || std::same_as<Value, synod::node_status>
           || std::same_as<Value, synod::cluster_version>
// NOLINTNEXTLINE(bugprone-std-namespace-modification): The constraint admits only types of Synod.
struct std::formatter<Value, char> : std::formatter<std::string> {
  auto format(const Value& value, auto& context) const {
    return std::formatter<std::string>::format(synod::to_string(value), context);
  }
};
/// \endcond
