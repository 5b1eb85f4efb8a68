#include "apps/library/roles/role_fixture.hpp"
#include "waiting_disk.hpp"

#include <doctest/doctest.h>

namespace synod::stored_test {

using namespace synod::test;
using namespace std::chrono_literals;

namespace {

template <class T>
struct keeper : role<> {
  stored<T> known{*this, "memory"};
};

struct first_release {
  uint64_t limit = 10;
};
struct other_initial_value {
  uint64_t limit = 20;
};
struct appended_field {
  uint64_t limit = 10;
  uint64_t used = 0;
};

struct identified : role<> {
  stored<uint64_t> identity{*this, "identity", random()};
};

struct fixture : role_fixture {
  /// Returns why the role does not start, or an empty text.
  template <class T = std::string>
  std::string restart() {
    end(subject);
    return start(role_of<keeper<T>>("mine", ""));
  }
  template <class Role>
  Role& running() {
    return dynamic_cast<Role&>(*caf::actor_cast<caf::abstract_actor*>(subject));
  }
  template <class T = std::string>
  stored<T>& known() {
    return running<keeper<T>>().known;
  }
  /// An unplugged disk reports no error, because its process counts as dead.
  void set(const std::string& value) {
    known().set(value, [this, value] { seen += device.plugged() ? value.substr(0, 1) : ""; });
  }
  void damage(size_t offset) {
    const std::byte wrong[8]{};
    std::span<const std::byte> part{wrong};
    REQUIRE(!(*files->open(host->data_directory() / "mine/memory"))->write(offset, {&part, 1}));
  }
};

} // namespace

TEST_CASE_FIXTURE(fixture, "the callbacks of a stored value wait for their write, and waiting writes merge") {
  waiting_disk slow;
  slow.waits = true;
  host = std::make_shared<role_environment>(system, &slow.files());
  REQUIRE(restart().empty());
  for (auto* value : {"a", "b", "c"})
    set(value);
  CHECK(known().value() == "c");
  for (auto* expected : {"", "a"}) {
    run();
    CHECK(seen == expected);
    slow.finish_one(disk::lane::background);
  }
  run();
  CHECK(seen == "abc");
  CHECK(slow.asked.empty());
}

TEST_CASE("after a power cut at any operation, a stored value is the confirmed one or a later one") {
  for (uint64_t operations = 0; operations < 20; ++operations)
    for (auto& next : {std::string{"b"}, std::string(9000, 'b')}) {
      fixture with;
      with.restart();
      with.set("a");
      with.run();
      with.device.unplug_after(operations);
      with.set(next);
      with.run();
      with.device.cancel_unplug();
      with.device.cut_power();
      with.files = with.device.plug();
      with.host = std::make_shared<role_environment>(with.system, with.files.get());
      REQUIRE(with.restart().empty());
      CHECK((with.known().value() == next || (with.seen == "a" && with.known().value() == "a")));
    }
}

TEST_CASE_FIXTURE(fixture, "a full disk delays only a stored value that grows, and a limited number of callbacks wait") {
  restart();
  device.fill(0);
  REQUIRE(restart().empty());
  set("a");
  run();
  for (size_t i = 0; i < basic_stored::max_callbacks; ++i)
    set(std::string(9000, 'b'));
  CHECK_THROWS_AS(set("c"), std::length_error);
  CHECK(known().value().starts_with('b'));
  known().set("c");
  pass(3s);
  CHECK(seen == "a");
  device.fill(std::nullopt);
  pass(1s);
  CHECK(seen == "a" + std::string(basic_stored::max_callbacks, 'b'));
  CHECK_THROWS_AS(set(std::string(basic_stored::max_bytes + 1, 'd')), std::length_error);
  restart();
  CHECK(known().value() == "c");
}

TEST_CASE_FIXTURE(fixture, "a start repairs one damaged copy of a stored value, and refuses two or another type") {
  restart();
  set("some text");
  run();
  CHECK(restart<bool>().contains("mine/memory: holds a value of another type"));
  for (size_t offset : {0, 4096}) {
    damage(offset);
    REQUIRE(restart().empty());
    CHECK(known().value() == "some text");
  }
  damage(0);
  damage(4096);
  CHECK(restart().contains("mine/memory: is damaged"));
}

TEST_CASE_FIXTURE(fixture, "a start refuses a type that would read the same bytes as another value") {
  SUBCASE("a signed number") {
    REQUIRE(restart<uint64_t>().empty());
    CHECK(restart<int64_t>().contains(R"(has "int64" in this program)"));
  }
  SUBCASE("another initial value") {
    REQUIRE(restart<first_release>().empty());
    CHECK(restart<other_initial_value>().contains("limit: uint64 = 20"));
  }
}

TEST_CASE_FIXTURE(fixture, "a stored value may gain a field, and may lose it again until it is set") {
  REQUIRE(restart<first_release>().empty());
  known<first_release>().set({7});
  run();
  REQUIRE(restart<appended_field>().empty());
  REQUIRE(restart<first_release>().empty());
  REQUIRE(restart<appended_field>().empty());
  CHECK(known<appended_field>().value().limit == 7);
  known<appended_field>().set({7, 1});
  run();
  CHECK(restart<first_release>().contains("holds a value of another type"));
}

TEST_CASE_FIXTURE(fixture, "a random initial value stays the same until its file is lost") {
  auto start_again = [this] {
    end(subject);
    REQUIRE(start(role_of<identified>("mine", "")).empty());
    return running<identified>().identity.value();
  };
  auto first = start_again();
  CHECK(start_again() == first);
  REQUIRE(!files->remove(host->data_directory() / "mine/identity"));
  CHECK(start_again() != first);
}

} // namespace synod::stored_test
