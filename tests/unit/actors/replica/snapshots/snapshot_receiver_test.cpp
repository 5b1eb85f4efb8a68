// Snapshot transfers between snapshot_sender and snapshot_receiver.
#include "actors/replica/fresh_state.hpp"
#include "harness.hpp"
#include "machine_calls.hpp"

#include "synod/actors/replica/snapshots/snapshot_receiver.hpp"
#include "synod/actors/replica/snapshots/snapshot_sender.hpp"
#include "synod/apps/simulation/world/simulated_disk.hpp"

#include <doctest/doctest.h>

namespace synod::snapshot_receiver_test {

using namespace synod::test;
using std::chrono::milliseconds;

namespace {

struct fixture : actor_world {
  fixture() {
    std::string_view command[]{"SET", "k", value};
    test::apply_to(state.machine, command, reply{});
    take(100);
  }

  /// Takes a snapshot at the serving replica.
  void take(slot_number slot_out) {
    state.slot_out = slot_out;
    available.performed(1 << 20);
    available.begin(std::make_unique<state_snapshot>(state, origin, slot_out + 1));
    while (auto work = available.next_work())
      REQUIRE_FALSE(available.done(work->run(), now));
  }

  std::optional<snapshot_receiver::chunk_request> to_ask(node_set connected = {1, 2},
                                                         std::optional<node_id> leading = std::nullopt) {
    return subject.to_ask(connected, leading, now);
  }

  static message<schema::AskSnapshot> as_message(const snapshot_receiver::chunk_request& request) {
    builder<schema::AskSnapshot> built;
    built->setAbove(request.above);
    built->setToken(request.token);
    built->setOffset(request.offset);
    built->setStream(request.stream);
    built->setEndOffset(request.end_offset);
    return built.finish();
  }

  /// Returns the serving replica's first reply, or null if there is none.
  message<schema::SnapshotChunk> answer(const snapshot_receiver::chunk_request& request, probe& from) {
    auto reply = serving.on_ask(from.ptr(), *as_message(request), available, now);
    return reply ? reply : next_chunk(from);
  }
  message<schema::SnapshotChunk> next_chunk(probe& to) {
    auto work = serving.next_read(to.ptr(), available);
    return work ? serving.done(to.ptr(), work->run()) : message<schema::SnapshotChunk>{};
  }
  message<schema::SnapshotChunk> answer(const snapshot_receiver::chunk_request& request) { return answer(request, asker); }

  /// Delivers and writes a chunk. Returns `nullopt` if it is ignored.
  std::optional<snapshot_receiver::outcome> take(const message<schema::SnapshotChunk>& chunk) {
    subject.on_chunk(*chunk);
    auto work = subject.next_write();
    if (!work)
      return std::nullopt;
    return subject.done(work->run(), now);
  }

  /// Fetches chunks until the download is complete or has failed.
  snapshot_receiver::outcome fetch() {
    for (;;) {
      auto request = to_ask();
      auto chunk = request ? answer(*request) : next_chunk(asker);
      if (!chunk) {
        now += milliseconds{50};
        continue;
      }
      if (auto outcome = take(chunk); outcome && *outcome != snapshot_receiver::outcome::needs_more)
        return *outcome;
    }
  }

  snapshot_receiver::outcome verify() { return subject.done(subject.verify().run(), now); }

  snapshot_origin origin{"test", "key-value"};
  std::string value = std::string(9000, 'v');
  simulation::simulated_disk there{1, 0}, here{1, 1};
  std::unique_ptr<disk> files_there = there.plug(), files_here = here.plug();
  snapshot_store::time_point now{std::chrono::hours{1}};
  replicated_state state = fresh();
  snapshot_store available{*files_there, {"/s", origin, 1000}, {}, 1};
  snapshot_sender serving{*files_there, 1, 1000};
  snapshot_receiver subject{*files_here, {"/h", origin, 1 << 20, 250}}; // The window has four chunks of the source.
  probe asker{*this}, second{*this}, third{*this};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a snapshot is fetched in chunks, and yields a verified file") {
  CHECK_FALSE(to_ask());
  subject.want(7);
  CHECK(fetch() == snapshot_receiver::outcome::complete);
  CHECK(subject.slot_out() == 100);
  CHECK_FALSE(to_ask());
  CHECK(verify() == snapshot_receiver::outcome::verified);
  auto info = subject.info();
  subject.finish();
  CHECK(info == *available.latest());
  CHECK(*check_snapshot(*files_here, snapshot_path("/h", 100), origin) == info);
  CHECK_FALSE(subject.wanted());
  CHECK_FALSE(to_ask());
  subject.want(100); // A second download.
  now += milliseconds{5000};
  CHECK(to_ask()->above == 100);
}

TEST_CASE_FIXTURE(fixture, "a lost request is repeated; repeated, damaged and misplaced chunks are ignored") {
  subject.want(7);
  auto first = to_ask();
  REQUIRE(first);
  CHECK_FALSE(to_ask());
  now += milliseconds{1000};
  auto again = to_ask();
  REQUIRE(again);
  CHECK(again->offset == 0);
  auto chunk = answer(*again);
  auto damaged = [&](auto change) {
    builder<schema::SnapshotChunk> other{4096};
    other->setNode(chunk->getNode());
    other->setToken(chunk->getToken());
    other->setSlotOut(chunk->getSlotOut());
    other->setFileBytes(chunk->getFileBytes());
    other->setOffset(chunk->getOffset());
    other->setBytes(chunk->getBytes());
    other->setChecksum(chunk->getChecksum());
    change(*other);
    return other.finish();
  };
  CHECK(subject.on_chunk(*damaged([](auto& item) { item.getBytes()[500] ^= 1; }))
          .value_or("")
          .starts_with("its size or checksum is wrong"));
  CHECK_FALSE(take(damaged([](auto& item) { item.setOffset(1000); })));
  CHECK_FALSE(take(damaged([](auto& item) { item.setNode(2); })));
  CHECK_FALSE(take(damaged([](auto& item) { item.setSlotOut(7); })));
  CHECK_FALSE(take(damaged([](auto& item) { item.setFileBytes(900); })));
  CHECK(take(chunk) == snapshot_receiver::outcome::needs_more);
  CHECK_FALSE(take(chunk));
  auto next = to_ask();
  CHECK(next->offset == 1000);
  CHECK_FALSE(take(chunk));
  CHECK(take(answer(*next)) == snapshot_receiver::outcome::needs_more);
}

TEST_CASE_FIXTURE(fixture, "an empty source is replaced, a slow one is kept, and the active leader's node is asked last") {
  subject.want(7);
  auto first = to_ask({1, 2}, 1);
  CHECK(first->replica == 2);
  CHECK_FALSE(take(serving.empty_reply())); // From a replica that was not asked.
  builder<schema::SnapshotChunk> none;
  none->setNode(2);
  CHECK_FALSE(take(none.finish()));
  CHECK_FALSE(to_ask({1, 2}, 1));
  now += milliseconds{1000};
  CHECK(to_ask({1, 2}, 1)->replica == 1);
  for (int i = 0; i < 20; ++i) {
    now += milliseconds{5000};
    CHECK(to_ask({1, 2}, 1)->replica == 1);
  }
  SUBCASE("a disconnected source that has sent nothing is replaced at once") {
    now += milliseconds{5000};
    CHECK(to_ask({2}, 1)->replica == 2);
  }
}

TEST_CASE_FIXTURE(fixture, "a download resumes after a short disconnection, and restarts elsewhere after a long one") {
  subject.want(7);
  take(answer(*to_ask({1})));
  auto lost = to_ask({1});
  CHECK(lost->offset == 1000);
  now += milliseconds{1000};
  CHECK_FALSE(to_ask({2})); // The source may reconnect.
  now += milliseconds{2000};
  auto again = to_ask({1, 2});
  REQUIRE(again);
  CHECK(again->replica == 1);
  CHECK(again->offset == 1000);
  for (int i = 0; i < 6; ++i, now += milliseconds{1000})
    to_ask({2});
  auto other = to_ask({2});
  REQUIRE(other);
  CHECK(other->replica == 2);
  CHECK(other->token == 0);
  CHECK(other->offset == 0);
}

TEST_CASE_FIXTURE(fixture, "a transfer keeps its snapshot, and restarts with the latest one if that snapshot is removed") {
  subject.want(7);
  take(answer(*to_ask()));
  take(200);
  take(300);
  auto next = answer(*to_ask());
  CHECK(next->getSlotOut() == 100);
  take(next);
  now += snapshot_sender::idle_timeout;
  available.expire_pins(now);
  auto other = answer(*to_ask());
  CHECK(other->getSlotOut() == 300);
  CHECK(other->getOffset() == 0);
  take(other);
  CHECK(subject.slot_out() == 300);
  CHECK(subject.fetched_bytes() == 1000);
  CHECK(fetch() == snapshot_receiver::outcome::complete);
  CHECK(verify() == snapshot_receiver::outcome::verified);
  CHECK(subject.info().slot_out == 300);
}

TEST_CASE_FIXTURE(fixture, "a source sends no damaged byte, and wants a new snapshot") {
  auto info = *available.latest();
  for (auto offset : {uint64_t{30}, info.bytes / 2, info.bytes - 1}) {
    auto flip = [&] { there.damage(available.path_of(info), 8 * offset, simulation::simulated_disk::harm::flipped_bit); };
    flip();
    uint64_t sent = 0;
    while (answer({1, 7, info.token, sent, 0, sent + 1})->getToken() != 0)
      sent += 1000;
    CHECK(sent <= offset);
    flip();
  }
  CHECK_FALSE(available.due(100, now));
  CHECK(available.replace_damaged(serving.token_for(asker.ptr())));
  CHECK_FALSE(available.latest());
  CHECK(available.due(100, now));
}

TEST_CASE_FIXTURE(fixture, "a source treats a deleted snapshot like a damaged one") {
  REQUIRE_FALSE(files_there->remove(available.path_of(*available.latest())));
  serving.on_ask(asker.ptr(), {}, available, now);
  auto read = serving.next_read(asker.ptr(), available);
  REQUIRE(read);
  CHECK(read->run() == caf::sec::invalid_argument);
}

TEST_CASE_FIXTURE(fixture, "a damaged snapshot is discarded, and the next replica is asked") {
  subject.want(7);
  take(answer(*to_ask())); // The source has now validated the large record.
  there.damage(available.path_of(*available.latest()), 40'000, simulation::simulated_disk::harm::flipped_bit);
  CHECK(fetch() == snapshot_receiver::outcome::complete);
  CHECK(verify() == snapshot_receiver::outcome::failed);
  CHECK(subject.problem().contains("damaged"));
  auto discard = subject.discard();
  REQUIRE(discard);
  REQUIRE(!discard->run());
  CHECK(files_here->list("/h")->empty());
  CHECK_FALSE(subject.discard());
  CHECK_FALSE(to_ask());
  now += milliseconds{5000};
  auto next = to_ask();
  CHECK(next->replica == 2);
  CHECK(next->token == 0);
}

TEST_CASE_FIXTURE(fixture, "an intact snapshot is refused if its first chunk announced another slot") {
  subject.want(7);
  auto chunk = answer(*to_ask());
  builder<schema::SnapshotChunk> mislabelled{4096};
  mislabelled->setNode(chunk->getNode());
  mislabelled->setToken(chunk->getToken());
  mislabelled->setSlotOut(chunk->getSlotOut() + 1);
  mislabelled->setFileBytes(chunk->getFileBytes());
  mislabelled->setBytes(chunk->getBytes());
  mislabelled->setChecksum(chunk->getChecksum());
  REQUIRE(take(mislabelled.finish()) == snapshot_receiver::outcome::needs_more);
  REQUIRE(fetch() == snapshot_receiver::outcome::complete);
  CHECK(verify() == snapshot_receiver::outcome::failed);
  CHECK(subject.problem().contains("is not the requested snapshot"));
}

TEST_CASE_FIXTURE(fixture, "a cancelled download leaves no file") {
  subject.want(7);
  take(answer(*to_ask()));
  CHECK(files_here->list("/h")->size() == 1);
  subject.give_up();
  CHECK_FALSE(subject.wanted());
  CHECK_FALSE(to_ask());
  REQUIRE(!subject.discard()->run());
  CHECK(files_here->list("/h")->empty());
  subject.want(8);
  now += milliseconds{5000};
  CHECK(to_ask()->token == 0);
}

TEST_CASE_FIXTURE(fixture, "a download and a local snapshot of the same slot do not share a file") {
  subject.want(7);
  take(answer(*to_ask()));
  snapshot_store own{*files_here, {"/h", origin, 1000}, {}, 1};
  own.performed(1 << 20);
  own.begin(std::make_unique<state_snapshot>(state, origin, 5));
  while (auto work = own.next_work())
    REQUIRE_FALSE(own.done(work->run(), now));
  CHECK(fetch() == snapshot_receiver::outcome::complete);
  CHECK(verify() == snapshot_receiver::outcome::verified);
  CHECK(subject.info().token == 101);
}

TEST_CASE_FIXTURE(fixture, "a download obeys its rate limit") {
  snapshot_receiver slow{*files_here, {"/h", origin, 2000}};
  slow.want(7);
  uint64_t bytes = 0;
  for (int i = 0; i < 40; ++i, now += milliseconds{50}) {
    auto request = slow.to_ask({1}, std::nullopt, now);
    for (auto chunk = request ? answer(*request) : next_chunk(asker); chunk; chunk = next_chunk(asker))
      slow.on_chunk(*chunk);
    if (auto work = slow.next_write())
      slow.done(work->run(), now);
    bytes = slow.fetched_bytes();
  }
  CHECK(bytes >= 3000);
  CHECK(bytes <= 5200); // Two seconds at the rate, plus the last chunk.
}

TEST_CASE_FIXTURE(fixture, "a replica serves two transfers at a time, one chunk each, and no snapshot that is too old") {
  CHECK(answer({1, 100, 0, 0})->getToken() == 0);
  snapshot_receiver::chunk_request useful{1, 7, 0, 0};
  CHECK_FALSE(serving.on_ask(asker.ptr(), *as_message(useful), available, now));
  CHECK(serving.next_read(asker.ptr(), available));
  CHECK_FALSE(serving.next_read(asker.ptr(), available));
  CHECK(answer(useful, second)->getToken() != 0);
  CHECK(answer(useful, third)->getToken() == 0);
  CHECK(serving.done(asker.ptr(), caf::make_error(caf::sec::runtime_error, "gone"))->getToken() == 0);
  CHECK_FALSE(next_chunk(asker));
  now += snapshot_sender::idle_timeout;
  CHECK(answer(useful, third)->getToken() != 0);
}

TEST_CASE_FIXTURE(fixture, "a source fills the window once, and sends a chunk again only if it is lost") {
  subject.want(7);
  take(answer(*to_ask()));
  std::vector<message<schema::SnapshotChunk>> in_flight;
  for (int i = 0; i < 20; ++i, now += milliseconds{1000})
    for (auto chunk = answer(*to_ask()); chunk; chunk = next_chunk(asker))
      in_flight.push_back(chunk);
  CHECK(std::ranges::count_if(in_flight, [](auto& chunk) { return chunk->getBytes().size() > 0; }) == 4);
  auto stream = to_ask()->stream;
  auto deliver = [&] {
    for (auto& chunk : in_flight)
      subject.on_chunk(*chunk);
  };
  SUBCASE("the window moves only when the chunks are written") {
    deliver();
    CHECK_FALSE(to_ask());
    subject.done(subject.next_write()->run(), now);
    auto next = to_ask().value();
    CHECK(next.stream == stream);
    CHECK(next.end_offset == 9000);
  }
  SUBCASE("many answers reveal the loss of the last chunk, and start one stream") {
    in_flight.erase(in_flight.begin() + 3);
    deliver();
    auto next = to_ask().value();
    CHECK(next.stream == stream + 1);
    CHECK(answer(next)->getOffset() == 4000);
  }
}

TEST_CASE_FIXTURE(fixture, "a source whose disk is stuck is replaced") {
  subject.want(7);
  serving.on_ask(asker.ptr(), *as_message(*to_ask()), available, now);
  REQUIRE(serving.next_read(asker.ptr(), available));
  for (int i = 0; i <= 6; ++i) {
    now += milliseconds{1000};
    auto reminder = to_ask().value();
    CHECK(reminder.replica == (i < 6 ? 1 : 2));
    if (i < 6)
      take(answer(reminder));
  }
}

TEST_CASE_FIXTURE(fixture, "a local disk error is reported, and the download restarts") {
  subject.want(7);
  auto chunk = answer(*to_ask());
  here.behaviour().error_per_million = 1'000'000;
  CHECK(take(chunk) == snapshot_receiver::outcome::failed);
  here.behaviour().error_per_million = 0;
  now += milliseconds{5000};
  CHECK(to_ask()->offset == 0);
}

TEST_CASE_FIXTURE(fixture, "while the disk is too full for the first chunk, the download is retried every few seconds") {
  subject.want(1);
  for (int i = 0; i < 10; ++i) {
    auto before = now;
    for (; !subject.next_write(); now += milliseconds{50})
      if (auto request = to_ask({1}))
        subject.on_chunk(*answer(*request));
    CHECK(now - before < milliseconds{15'000});
    CHECK(subject.done(disk_full_error("the disk is full"), now) == snapshot_receiver::outcome::failed);
  }
}

TEST_CASE_FIXTURE(fixture, "a download that cannot fit stops before it fills the disk, and succeeds once there is space") {
  here.fill(value.size() / 2);
  subject.want(1);
  REQUIRE(fetch() == snapshot_receiver::outcome::failed);
  CHECK(subject.lacks_space());
  CHECK(here.free_bytes() > 0);
  REQUIRE_FALSE(subject.discard()->run());
  here.fill(2 * value.size());
  while (!subject.in_progress())
    if (auto request = to_ask({1}))
      take(answer(*request));
    else
      now += milliseconds{50};
  CHECK(fetch() == snapshot_receiver::outcome::complete);
  CHECK_FALSE(subject.lacks_space());
  CHECK(verify() == snapshot_receiver::outcome::verified);
}

TEST_CASE_FIXTURE(fixture, "the pause after a download that did not fit ends when the disk has grown") {
  auto seconds_until_request = [this](int limit) {
    auto seconds = 0;
    for (; seconds < limit; ++seconds, now += std::chrono::seconds{1}) {
      for (auto& work : {subject.discard(), subject.check_space(now)})
        REQUIRE_FALSE((work && work->run()));
      if (to_ask())
        break;
    }
    return seconds;
  };
  here.fill(value.size() / 2);
  subject.want(1);
  for (int i = 0; i < 4; ++i) // The next pause is 80 s.
    subject.fail(disk_full_error("the disk is full"), now);
  REQUIRE(fetch() == snapshot_receiver::outcome::failed);
  CHECK(seconds_until_request(30) == 30);
  here.fill(2 * value.size());
  CHECK(seconds_until_request(30) == 1);
}

TEST_CASE_FIXTURE(fixture, "a missing source is reported after the pause that follows a failure, but not during it") {
  auto reports_within = [this](std::chrono::seconds duration) {
    for (auto end = now + duration; now < end; now += milliseconds{500})
      if (subject.should_report_no_source(now))
        return true;
    return false;
  };
  subject.want(1);
  for (int i = 0; i < 4; ++i) // The pause grows to 40 s.
    subject.fail(disk_full_error("the disk is full"), now);
  CHECK_FALSE(reports_within(std::chrono::seconds{49}));
  CHECK(reports_within(std::chrono::seconds{2}));
}

} // namespace synod::snapshot_receiver_test
