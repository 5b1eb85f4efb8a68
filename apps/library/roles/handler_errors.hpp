// Explains a handler that does not match its role's interface. CAF itself reports only "unexpected handler".
#pragma once

#include <caf/all.hpp>

/// \cond
namespace caf::detail {

// CAF has a specialization for each index, so a single one for all indexes would be ambiguous.
#define SYNOD_EXPLAIN_HANDLER(index)                                                                                             \
  template <int Count, class Handler, class... Later, class Expected>                                                            \
  struct static_error_printer<Count, index, type_list<Handler, Later...>, Expected> {                                            \
    static_assert(Count == (index), "A handler has other argument types or another result type than the interface declares. "    \
                                    "For reacts_to it returns nothing, and for replies_to<...>::with<R> exactly R. "             \
                                    "Its position, from 0: " #index);                                                            \
  };
#define SYNOD_EXPLAIN_HANDLERS(a, b, c, d)                                                                                       \
  SYNOD_EXPLAIN_HANDLER(a) SYNOD_EXPLAIN_HANDLER(b) SYNOD_EXPLAIN_HANDLER(c) SYNOD_EXPLAIN_HANDLER(d)

SYNOD_EXPLAIN_HANDLERS(0, 1, 2, 3)
SYNOD_EXPLAIN_HANDLERS(4, 5, 6, 7)
SYNOD_EXPLAIN_HANDLERS(8, 9, 10, 11)
SYNOD_EXPLAIN_HANDLERS(12, 13, 14, 15)
SYNOD_EXPLAIN_HANDLERS(16, 17, 18, 19)

#undef SYNOD_EXPLAIN_HANDLERS
#undef SYNOD_EXPLAIN_HANDLER

} // namespace caf::detail
/// \endcond
