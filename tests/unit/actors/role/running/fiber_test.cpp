#include "synod/actors/role/running/fiber.hpp"

#include <doctest/doctest.h>

#include <stdexcept>
#include <string>

using synod::fiber;

TEST_CASE("two tasks of one thread continue where they have paused") {
  std::string steps;
  fiber a, b;
  auto task = [&](char first, char second) {
    steps += first;
    fiber::pause();
    steps += second;
  };
  a.start([&] { task('a', 'A'); });
  b.start([&] { task('b', 'B'); });
  task('c', 'C'); // outside of a task
  a.resume();
  CHECK((!a.is_paused() && b.is_paused()));
  b.resume();
  CHECK(steps == "abcCAB");
}

TEST_CASE("a task's exception reaches the caller, and an abandoned task destroys its objects") {
  fiber stack;
  CHECK_THROWS_AS(stack.start([] { throw std::length_error{"test"}; }), std::length_error);
  std::weak_ptr<int> observer;
  stack.start([&] {
    auto owned = std::make_shared<int>();
    observer = owned;
    while (true)
      fiber::pause();
  });
  CHECK_FALSE(observer.expired());
  stack.abandon();
  CHECK(observer.expired());
  CHECK_THROWS_AS(stack.start([] { throw std::length_error{"test"}; }), std::length_error);
}

TEST_CASE("a finished task releases what it has captured") {
  synod::fiber stack;
  auto captured = std::make_shared<int>();
  stack.start([captured] { synod::fiber::pause(); });
  CHECK(captured.use_count() == 2);
  stack.resume();
  CHECK(captured.use_count() == 1);
}
