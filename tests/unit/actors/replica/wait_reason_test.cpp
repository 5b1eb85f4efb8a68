#include "synod/actors/replica/wait_reason.hpp"

#include <doctest/doctest.h>

#include <string>

namespace synod::wait_reason_test {

wait_reasons all_of(std::initializer_list<wait_reason> holding) {
  wait_reasons all;
  for (auto reason : holding)
    all.set(reason, true);
  return all;
}

TEST_CASE("a long command pauses proposals, unless this replica also waits for something of its own") {
  CHECK(all_of({wait_reason::long_command}).pause_proposals());
  CHECK(all_of({wait_reason::long_command, wait_reason::snapshot, wait_reason::held_writes}).pause_proposals());
  CHECK_FALSE(all_of({wait_reason::long_command, wait_reason::snapshot, wait_reason::unheld_snapshot}).pause_proposals());
}

TEST_CASE("the log names the first reason that stops batches") {
  CHECK_FALSE(all_of({wait_reason::long_command, wait_reason::other_replicas}).stop_batches());
  auto reasons = all_of({wait_reason::held_writes, wait_reason::turn_is_over, wait_reason::snapshot});
  REQUIRE(reasons.stop_batches());
  CHECK(std::string{reasons.text()} == "writes wait for a snapshot");
}

TEST_CASE("learning continues during a query if the next decision is missing") {
  CHECK(all_of({wait_reason::query}).defer_learning());
  CHECK_FALSE(all_of({wait_reason::query, wait_reason::no_decision}).defer_learning());
}

} // namespace synod::wait_reason_test
