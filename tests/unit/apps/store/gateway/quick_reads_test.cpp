#include "synod/apps/store/gateway/quick_reads.hpp"

#include <doctest/doctest.h>

#include <array>

namespace synod::quick_reads_test {

using namespace std::chrono_literals;

namespace {

size_t kind_of(std::string_view argument) {
  return quick_reads::kind_of(std::array<std::string_view, 2>{"FIND", argument});
}

} // namespace

TEST_CASE("reads are of one kind if only the values of their digits differ") {
  CHECK(kind_of("id = 17") == kind_of("id = 90"));
  CHECK(kind_of("id = 17") != kind_of("id > 17"));
  CHECK(kind_of("limit 10") != kind_of("limit 1000000"));
}

TEST_CASE("a kind of read is quick after a quick reply, and needs many of them after a slow one") {
  quick_reads reads;
  CHECK(reads.expected_time(1) > quick_reads::max_time);
  reads.on_reply(1, 30ms);
  reads.on_reply(1, 50ms);
  CHECK(reads.expected_time(1) == 30ms);
  reads.on_reply(1, 101ms);
  for (unsigned i = 0; i < quick_reads::replies_after_slow; ++i) {
    CHECK(reads.expected_time(1) > quick_reads::max_time);
    reads.on_reply(1, 1us);
  }
  CHECK(reads.expected_time(1) == quick_reads::min_time);
}

TEST_CASE("a forgotten kind of read is not quick") {
  quick_reads reads;
  for (size_t kind = 1; kind <= quick_reads::max_kinds + 1; ++kind)
    reads.on_reply(kind, 1ms);
  CHECK(reads.expected_time(1) > quick_reads::max_time);
  CHECK(reads.expected_time(quick_reads::max_kinds + 1) == quick_reads::min_time);
}

} // namespace synod::quick_reads_test
