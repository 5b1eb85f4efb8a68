// Registers the user's SQL functions and collations.
#pragma once

#include "synod/apps/sqlite/connection.hpp"
#include "synod/apps/sqlite/options.hpp"

namespace synod::sqlite {

/// Adds the functions and collations that exist in `version` of the state machine. A release that has further ones thus reports
/// the same errors as its predecessor. `options` must outlive the connection. Throws `native_error`.
void add_functions(const connection& to, const database_options& options, uint16_t version = UINT16_MAX);

/// Returns whether the user has a function of this name, which must be in lower case, in any version.
bool has_function(const database_options& options, std::string_view name);

/// Lets a connection read tables in their stored order, although it lacks their collations. It must not sort or search with them.
void ignore_missing_collations(const connection& in);

} // namespace synod::sqlite
