// Which waiter gets the turn.
#include "synod/apps/store/waiting/waiters.hpp"

#include "apps/store/colliding_keys.hpp"
#include "apps/store/state/key_value_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::waiters_test {

namespace {

using ids = std::vector<uint64_t>;
using redis::value_type;

struct fixture {
  void add(uint64_t client, std::vector<std::string_view> keys, value_type type = value_type::list,
           std::optional<std::string_view> group = {}) {
    subject.add(client, 0, {keys, type, {}, group});
    subject.begin_attempt(client);
    subject.end_attempt(client, waiters::outcome::found_nothing);
  }
  ids woken_by(std::string_view key, value_type type = value_type::list, size_t database = 0) {
    subject.wake({redis::waited_key(database, key), type});
    return subject.take_ready();
  }

  waiters subject;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "the turn passes from waiter to waiter until one finds nothing") {
  for (uint64_t client : {5, 3, 9})
    add(client, {"q", "q"});
  CHECK(woken_by("q", value_type::sorted_set).empty());
  CHECK(woken_by("q", value_type::list, 1).empty());
  CHECK(woken_by("q") == ids{5});
  subject.begin_attempt(5);
  subject.remove(5);
  CHECK(subject.take_ready() == ids{3});
  subject.begin_attempt(3);
  subject.end_attempt(3, waiters::outcome::found_nothing);
  subject.remove(3); // A timeout costs no attempt.
  CHECK(subject.take_ready().empty());
  CHECK(subject.blocked() == 1);
}

TEST_CASE_FIXTURE(fixture, "a notification during an attempt, and an attempt that was not performed, keep the turn") {
  add(1, {"a", "b"});
  add(2, {"b"});
  woken_by("a");
  subject.begin_attempt(1);
  woken_by("b");
  subject.end_attempt(1, waiters::outcome::found_nothing);
  CHECK(subject.is_woken(1));
  subject.begin_attempt(1);
  subject.end_attempt(1, waiters::outcome::not_performed);
  CHECK(subject.is_woken(1));
  subject.remove(1);
  CHECK(subject.take_ready() == ids{2});
}

TEST_CASE_FIXTURE(fixture, "a served waiter wakes the next four without a turn, but an unused turn goes to the first") {
  for (uint64_t client = 1; client <= 11; ++client)
    add(client, {"q"});
  auto woken_after = [&](uint64_t served) {
    subject.end_attempt(served, waiters::outcome::served);
    subject.remove(served);
    return subject.take_ready();
  };
  woken_by("q");
  subject.begin_attempt(1);
  CHECK(woken_after(1) == ids{2, 3, 4, 5});
  subject.begin_attempt(2);
  subject.begin_attempt(3);
  CHECK(woken_after(2) == ids{6, 7, 8, 9});
  subject.remove(4);
  CHECK(subject.take_ready() == ids{3}); // Its attempt may have preceded the element.
}

TEST_CASE_FIXTURE(fixture, "an entry of a stream wakes every reader, and one consumer of each group") {
  add(1, {"s"}, value_type::stream);
  add(2, {"s"}, value_type::stream);
  add(3, {"s"}, value_type::stream, "g");
  add(4, {"s"}, value_type::stream, "g");
  add(5, {"s"}, value_type::stream, "h");
  auto woken = woken_by("s", value_type::stream);
  CHECK(std::set<uint64_t>{woken.begin(), woken.end()} == std::set<uint64_t>{1, 2, 3, 5});
}

TEST_CASE_FIXTURE(fixture,
                  "a push wakes the waiter of its key even if other keys have the same hash, and from version 3 on no other") {
  struct recorder final : notification_sink {
    position emit(std::string_view content) override {
      packed_notification{{1, 1}, content}.append_to(packed);
      return {};
    }
    std::string packed;
  } notifications;
  test::collections_fixture store;
  store.context.sink = &notifications;
  auto expected = ids{3, 2};
  SUBCASE("version 3") {}
  SUBCASE("version 1") {
    store.context.version = 1;
    expected = {1, 2, 3, 4};
  }
  store.at(1000);
  for (uint64_t client : {1, 2, 3, 4})
    add(client, {test::colliding_key(client)});
  for (size_t client : {3, 2})
    store.run({"RPUSH", test::colliding_key(client), "job"});
  subject.wake_for(notifications.packed);
  CHECK(subject.take_ready() == expected);
}

} // namespace synod::waiters_test
