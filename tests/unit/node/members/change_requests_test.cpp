#include "synod/actors/node/members/change_requests.hpp"

#include "config_directory.hpp"

#include "synod/actors/node/process/cluster_file.hpp"
#include "with_redis.hpp"

#include <doctest/doctest.h>
#include <spdlog/logger.h>

namespace synod::change_requests_test {

using namespace std::chrono_literals;
using outcome = pending_change::outcome;

namespace {

/// Node a, whose peers are not connected.
struct fixture {
  fixture() {
    members.begin(file.members(), 0);
    builder<schema::Performed> report;
    report->setBelow(10);
    node.report = report.finish();
  }

  change_requests::step remove(const char* name, uint64_t token) {
    builder<schema::Change> request;
    request->setToken(token);
    request->setRemoveNode(name);
    return subject.on_poll(request.finish(), node);
  }

  cluster file = *read_cluster(test::config_directory / "three-nodes.conf", test::with_redis());
  membership members;
  spdlog::logger log{"a"};
  link_table links{*file.find("a"), members, {}, 1, log};
  change_context node{file, *file.find("a"), members, links, log};
  change_requests subject;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a change without a majority is not proposed, and is refused after 5 s") {
  auto first = remove("c", 1);
  CHECK(first.reply->getOutcome() == outcome::WAITS);
  CHECK(first.to_send.empty());
  node.now += 5s;
  CHECK(remove("c", 1).reply->getOutcome() == outcome::REFUSED);
  CHECK_FALSE(subject.is_awaited(node.now));
}

TEST_CASE_FIXTURE(fixture, "a waiting change excludes different ones until synod-ctl abandons it") {
  remove("c", 1);
  CHECK(remove("c", 2).reply->getOutcome() == outcome::WAITS);
  CHECK(remove("b", 3).reply->getOutcome() == outcome::REFUSED);
  node.now += change_requests::poll_timeout;
  CHECK(remove("b", 3).reply->getOutcome() == outcome::WAITS);
}

} // namespace synod::change_requests_test
