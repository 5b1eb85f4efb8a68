#include "synod/actors/replica/notifications/notification_log.hpp"

#include <doctest/doctest.h>

namespace synod::notification_log_test {

namespace {

using outcome = schema::Notifications::Outcome;

/// Emits three notifications of 100 bytes with their headers in each slot.
std::vector<position> fill(notification_log& log, uint64_t first_slot, uint64_t end_slot, char letter = 'a') {
  std::vector<position> all;
  for (auto slot = first_slot; slot < end_slot; ++slot) {
    log.begin_batch(slot);
    for (int i = 0; i < 3; ++i)
      all.push_back(log.emit(std::string(76, letter)));
  }
  return all;
}

std::vector<position> read_all(const notification_log& log, position after, uint64_t slot_out) {
  std::vector<position> all;
  for (notification_log::page found; !(found = log.read(after, slot_out, true)).packed.empty(); after = found.next) {
    CHECK(found.packed.size() <= notification_log::page_bytes);
    for (std::string_view rest = found.packed; auto next = packed_notification::take_from(rest);)
      all.push_back(next->at);
  }
  return all;
}

} // namespace

TEST_CASE("a subscriber gets exactly the notifications after its position, in pages") {
  notification_log log;
  auto all = fill(log, 1, 3000);
  CHECK(all[4] == position{2, 2});
  CHECK(read_all(log, {}, 3000) == all);
  for (long i : {0, 162, 163, 164, 8995, 8996})
    CHECK(read_all(log, all[static_cast<size_t>(i)], 3000) == std::vector(all.begin() + i + 1, all.end()));
  CHECK(log.read(all.back(), 3005, true).next == position{3005});
  CHECK(log.read({3000, 1}, 3000, true).outcome == outcome::AHEAD);
}

TEST_CASE("a new subscriber can resume only within the kept notifications, and a running one within the buffer") {
  notification_log log;
  log.keep(1000);
  auto all = fill(log, 1, 11);
  CHECK(log.kept_bytes() == 1000);
  CHECK(log.read(all[19], 11, false).packed.size() == 1000);
  CHECK(log.read(all[18], 11, false).outcome == outcome::TRUNCATED);
  CHECK(log.read(all[0], 11, true).outcome == outcome::DELIVERED);
  for (uint64_t slot = 11; slot < 28; ++slot) {
    log.begin_batch(slot);
    log.emit(std::string(max_notification_bytes, 'x'));
  }
  CHECK(log.read(all[0], 28, true).outcome == outcome::TRUNCATED);
}

TEST_CASE("one large batch enlarges the buffer for a limited time") {
  notification_log log;
  auto before = fill(log, 1, 2).back();
  log.begin_batch(2);
  for (int i = 0; i < 20; ++i)
    log.emit(std::string(max_notification_bytes, 'x'));
  CHECK(log.read(before, 3, true).outcome == outcome::DELIVERED);
  log.begin_batch(3, notification_log::burst_ms + 1);
  log.emit("later");
  CHECK(log.read(before, 4, true).outcome == outcome::TRUNCATED);
}

TEST_CASE("a snapshot has the notifications that were kept at its start, and a position of another history is refused") {
  notification_log old_log, restored;
  old_log.keep(50'000);
  auto shared = fill(old_log, 1, 200);
  auto parts = old_log.kept();
  auto digest = old_log.digest();
  builder<schema::SnapshotHead> head;
  old_log.write(*head);
  restored.begin_restore(head->asReader());
  auto lost = fill(old_log, 200, 210);
  for (auto& part : parts)
    REQUIRE(restored.restore(part.packed()));
  CHECK(restored.digest() == digest);
  CHECK_FALSE(restored.restore(parts.back().packed()));
  restored.keep(50'000);
  auto other = fill(restored, 200, 220, 'b');
  CHECK(read_all(restored, shared.back(), 220) == other);
  CHECK(restored.read(lost[4], 220, false).outcome == outcome::UNKNOWN);
  CHECK(restored.read(old_log.end(220), 220, false).outcome == outcome::UNKNOWN);
  CHECK(restored.read({lost[4].slot, lost[4].index}, 220, false).outcome == outcome::DELIVERED);
}

TEST_CASE("a position survives its text") {
  CHECK(parse_position(to_string(position{12, 3, 0xabc}))->checksum == 0xabc);
  for (auto* text : {"", "1-2", "1-2-", "1-2-3-", "1--2-3", "1-4294967296-0"})
    CHECK_FALSE(parse_position(text));
}

TEST_CASE("undone notifications leave no trace, even if they exceed the kept bytes") {
  notification_log undone, plain;
  for (auto* log : {&undone, &plain}) {
    log->keep(1000);
    fill(*log, 1, 11);
  }
  undone.begin_tentative();
  for (int i = 0; i < 500; ++i)
    undone.emit(std::string(76, 'x'));
  undone.end_tentative(true);
  undone.begin_tentative();
  CHECK(undone.emit("last").checksum == plain.emit("last").checksum);
  undone.end_tentative(false);
  CHECK(undone.digest() == plain.digest());
  CHECK(read_all(undone, {}, 11) == read_all(plain, {}, 11));
}

} // namespace synod::notification_log_test
