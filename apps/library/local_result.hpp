// Reads that need no majority.
#pragma once

#include "synod/apps/library/typed_client.hpp"

namespace synod {

/// The result of `node::read_local`.
template <class Value>
struct local_result {
  Value value;
  synod::position position; ///< of the state that has answered; a subscription from there has exactly the later changes
  /// The result has every write that was acknowledged more than this long before the future became ready. Measured by this host's
  /// clock, which also counts the time of a suspension.
  std::chrono::milliseconds age;
};

/// \cond
/// Returns the age in a reply to a local read. Throws `not_performed` if it exceeds `max_age`.
std::chrono::milliseconds checked_age(const reply_value& reply, std::chrono::milliseconds max_age);

/// A client whose backend is `call_queue::local_reads`.
template <class State>
class local_reader : typed_client<State> {
public:
  using typed_client<State>::typed_client;

  template <class Query>
  future<local_result<result_of<State, Query>>> read(const Query& query, std::chrono::milliseconds max_age,
                                                     const position& after = {}, const call_options& options = {}) const {
    using value = result_of<State, Query>;
    static_assert(!internal::applies<State, Query>, "Only a command with a function query() can be read locally.");
    return {this->submit(basic_client::mode::positioned_read, this->words_of(query), options, after),
            [max_age](const reply_value& reply) {
              auto age = checked_age(reply, max_age); // Comes first, because an outdated state may have refused the query.
              auto [result, at] = local_reader::template decode_positioned<value>(reply.elements.at(0));
              return local_result<value>{std::move(result), at, age};
            }};
  }
};
/// \endcond

} // namespace synod
