#include "synod/apps/library/admin/download.hpp"

#include "synod/actors/replica/snapshots/snapshot_sender.hpp"

#include <doctest/doctest.h>

#include <string>

namespace synod::download_test {

using ctl::download;
using outcome = ctl::download::outcome;

namespace {

struct chunk_fields {
  node_id node = 2;
  log_token token = 99;
  slot_number slot_out = 12;
  uint64_t file_bytes = 6;
  uint64_t offset = 0;
  std::string bytes = "abcd";
  bool damaged = false;
};

message<schema::SnapshotChunk> chunk(const chunk_fields& fields) {
  builder<schema::SnapshotChunk> built;
  built->setNode(fields.node);
  built->setToken(fields.token);
  built->setSlotOut(fields.slot_out);
  built->setFileBytes(fields.file_bytes);
  built->setOffset(fields.offset);
  built->setBytes(as_data(fields.bytes));
  built->setChecksum(chunk_checksum(as_data(fields.bytes), fields.token, fields.offset) ^ (fields.damaged ? 1 : 0));
  return built.finish();
}

struct fixture {
  outcome on_chunk(const chunk_fields& fields) { return subject.on_chunk(*chunk(fields)); }
  outcome on_empty_chunk() { return on_chunk({.token = 0, .bytes = ""}); }

  message<schema::AskSnapshot> asked() {
    builder<schema::AskSnapshot> request;
    subject.write(*request);
    return request.finish();
  }

  download subject{2, 10, 100};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a download accepts each chunk of a recent snapshot exactly once") {
  CHECK(asked()->getAbove() == 9);
  CHECK(asked()->getToken() == 0);
  CHECK(on_empty_chunk() == outcome::not_ready);
  CHECK_FALSE(subject.has_started());
  CHECK(on_chunk({}) == outcome::accepted);
  CHECK(subject.slot_out() == 12);
  CHECK(asked()->getToken() == 99);
  CHECK(asked()->getOffset() == 4);
  CHECK(asked()->getEndOffset() == 104);
  CHECK(on_chunk({}) == outcome::ignored); // A duplicate.
  CHECK_FALSE(subject.complete());
  CHECK(on_chunk({.offset = 4, .bytes = "ef"}) == outcome::accepted);
  CHECK(subject.complete());
}

TEST_CASE_FIXTURE(fixture, "a download ignores unexpected and damaged chunks") {
  for (auto& each : {chunk_fields{.node = 3}, chunk_fields{.slot_out = 9}, chunk_fields{.file_bytes = 3},
                     chunk_fields{.bytes = ""}, chunk_fields{.damaged = true}}) {
    CHECK(on_chunk(each) == outcome::ignored);
    CHECK_FALSE(subject.has_started());
  }
}

TEST_CASE_FIXTURE(fixture, "a download fails if its snapshot becomes unavailable") {
  REQUIRE(on_chunk({}) == outcome::accepted);
  CHECK(on_chunk({.token = 7, .offset = 4, .bytes = "ef"}) == outcome::failed);
  CHECK(on_empty_chunk() == outcome::failed);
}

TEST_CASE_FIXTURE(fixture, "a download starts one new stream after a loss, and none after a delay") {
  REQUIRE(on_chunk({}) == outcome::accepted);
  CHECK(on_chunk({.offset = 4, .bytes = ""}) == outcome::ignored);
  CHECK(asked()->getStream() == 0);
  CHECK(on_chunk({.offset = 6, .bytes = ""}) == outcome::lost);
  CHECK(on_chunk({.offset = 6, .bytes = ""}) == outcome::ignored);
  CHECK(asked()->getStream() == 1);
}

} // namespace synod::download_test
