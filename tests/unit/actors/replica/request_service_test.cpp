#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"

#include "synod/actors/replica/request_service.hpp"

#include <doctest/doctest.h>

namespace synod::request_service_test {

using namespace synod::test;
using namespace std::chrono_literals;

namespace {

struct fixture : actor_world {
  caf::actor_clock::time_point start{1h};
  runner running;
  execution state{fresh(), running};
  state_comparison comparison;
  probe client{*this};
  clients flow{1 << 20};
  client_outbox outbox{system.clock(), flow};
  active_leader leader{0, 2s};
  request_table table{state, 1 << 20};
  request_service subject{table, state, leader, comparison, outbox};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a repeated request is ignored while it is in progress, and answered after it was performed") {
  auto request = open_request(7);
  CHECK(subject.add(request, client.ptr(), {}, start) == request_service::admission::queued);
  CHECK(subject.add(request, client.ptr(), {}, start) == request_service::admission::finished);
  CHECK(outbox.entries().empty());
  subject.perform(pvalue_of({1, 0, 1}, 1, {request}), system.clock());
  CHECK(outbox.entries().size() == 1);
  CHECK(subject.add(request, client.ptr(), {}, start) == request_service::admission::finished);
  CHECK(outbox.entries().size() == 2);
}

} // namespace synod::request_service_test
