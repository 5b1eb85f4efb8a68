#include "synod/apps/store/gateway/status_requests.hpp"

#include <doctest/doctest.h>

namespace synod::status_requests_test {

using namespace std::chrono_literals;

constexpr std::chrono::steady_clock::time_point start{1h};

TEST_CASE("a client waits for a status that was requested after its command") {
  status_requests subject;
  CHECK_FALSE(subject.await(1));
  CHECK(subject.next_request(start).value().count() == 0);
  CHECK_FALSE(subject.await(2));
  CHECK_FALSE(subject.next_request(start).has_value());
  subject.on_status({});
  CHECK(subject.await(1));
  CHECK_FALSE(subject.await(2));
  CHECK((subject.next_request(start) == status_requests::min_interval));
  CHECK(subject.on_status({}) == std::vector<uint64_t>{2});
  CHECK(subject.await(2));
}

TEST_CASE("a brief status is requested at once, unless a waiting client needs the whole one") {
  status_requests subject;
  const status_requests::time_point now{std::chrono::hours{1}};
  auto answer = [&](const char* node) {
    builder<schema::NodeStatus> status;
    status->setNode(node);
    subject.on_status(status.finish());
  };
  subject.await(1, status_scope::health);
  subject.await(2, status_scope::whole);
  REQUIRE(subject.next_request(now));
  CHECK(subject.scope() == status_scope::whole);
  answer("whole");
  subject.await(3, status_scope::health);
  CHECK(subject.next_request(now)->count() == 0);
  CHECK(subject.scope() == status_scope::health);
  answer("brief");
  CHECK(std::string{subject.latest(status_scope::whole).getNode().cStr()} == "whole");
  CHECK(std::string{subject.latest(status_scope::health).getNode().cStr()} == "brief");
}

} // namespace synod::status_requests_test
