#include "synod/actors/transport/bulk_queue.hpp"

#include <doctest/doctest.h>

namespace synod::bulk_queue_test {

TEST_CASE("a bulk queue tracks senders with queued bytes, and forgets earlier senders even if it never becomes empty") {
  bulk_queue subject;
  auto add_chunk_of = [&](char sender) {
    subject.buffer().insert(subject.buffer().end(), bulk_queue::chunk_bytes, sender);
    subject.note_sender(static_cast<caf::actor_id>(sender));
  };
  add_chunk_of(1);
  CHECK(subject.is_whole());
  add_chunk_of(2);
  for (char next = 1; next < 20; ++next) {
    add_chunk_of(static_cast<char>(next + 2));
    CHECK(subject.has_sender(static_cast<caf::actor_id>(next)));
    CHECK((subject.chunk() == std::string(bulk_queue::chunk_bytes, next)));
    subject.pop_chunk();
  }
  CHECK(!subject.has_sender(1));
  CHECK(subject.buffer().size() <= 2 * subject.size());
  subject.pop_chunk();
  CHECK(!subject.is_whole()); // The rest may start within a frame.
}

} // namespace synod::bulk_queue_test
