#include "synod/apps/store/gateway/reply_queue.hpp"

#include <doctest/doctest.h>

namespace synod::reply_queue_test {

TEST_CASE("a reply reaches the output only after all earlier ones") {
  const gateway_command get{{"get", 2, command_spec::read}};
  reply_queue subject;
  subject.expect(reply_queue::kind::simple, route::read, get, {}, client_state{}, {});
  subject.add("b");
  subject.add_confirmation("c");
  subject.add("d");
  CHECK(subject.output().empty());
  CHECK(subject.bytes() == 3);
  subject.complete(*subject.find_incomplete(1), "a");
  CHECK(subject.output() == "ab");
  CHECK(subject.find_incomplete(1) == nullptr);
  CHECK_FALSE(subject.has_in_flight(route::read));
  subject.confirm(3);
  CHECK(subject.output() == "abcd");
  CHECK(subject.empty());
}

} // namespace synod::reply_queue_test
