#include "machine_calls.hpp"
#include "synod/actors/role/machine/snapshot_stream.hpp"

#include "synod/actors/role/definition.hpp"
#include "synod/apps/library/machine.hpp"
#include "synod/apps/library/map.hpp"

#include "synod/actors/role/machine/machine_wrapper.hpp"

#include <doctest/doctest.h>

#include <unordered_map>

namespace synod::snapshot_stream_test {

namespace {

struct fill {
  int seed;
};

struct plain {
  std::string text;
  std::vector<uint64_t> numbers;
  std::unordered_map<int, std::vector<std::string>> nested;

  void apply(fill x) {
    text.assign(6 << 20, static_cast<char>(x.seed));
    numbers.assign(100'000, UINT64_MAX - static_cast<uint64_t>(x.seed));
    for (int i = 0; i < 20'000; ++i)
      nested[x.seed % 2 == 0 ? i : 19'999 - i] = {std::to_string(x.seed)};
    nested[7].assign(1000, std::string(1000, 'n'));
  }
};

struct with_maps {
  int before = 0;
  map<int, std::string> entries;
  std::unordered_map<int, map<int, std::string>> tables;
  int after = 0;

  void apply(fill x) {
    before = after = x.seed;
    for (int i = 0; i < 2000; ++i)
      for (auto* to : {&entries, &tables[i % 2]})
        to->put(i, std::string(1000, static_cast<char>(x.seed)));
  }
};

struct failing {
  void apply(fill) {}
  void snapshot(const std::function<void(std::string_view)>& write) const {
    write(std::string(1 << 20, 'x'));
    throw std::runtime_error{"a mistake"};
  }
  void restore(const std::function<std::string()>&) {}
};

template <class State>
std::unique_ptr<state_machine> made() {
  const state_machine_definition definition = machine<State>("large").template command<fill>("fill");
  return definition.make(option_values{definition.options}, 0);
}

void change(state_machine& subject, std::string_view seed) {
  test::apply_to(&subject, std::vector<std::string_view>{"fill", seed}, {});
}

std::string bytes_of(const state_machine& subject) {
  std::string all;
  subject.snapshot([&](auto chunk) { all += chunk; });
  return all;
}

struct drained {
  std::string bytes;
  size_t largest = 0, idle_steps = 0;

  explicit drained(snapshot_source& source) {
    test::next_chunk(source); // the layout
    for (snapshot_source::output next; !std::holds_alternative<snapshot_source::end>(next = source.next());) {
      auto* chunk = std::get_if<snapshot_source::chunk>(&next);
      bytes += chunk ? *chunk : "";
      largest = std::max(largest, chunk ? chunk->size() : 0);
      idle_steps += !chunk;
    }
  }
};

bool restores(state_machine& into, std::string_view bytes, size_t chunk_bytes) {
  return !test::restore_error(into, [&] {
    std::string chunk{bytes.substr(0, chunk_bytes)};
    bytes.remove_prefix(chunk.size());
    return chunk;
  });
}

} // namespace

TEST_CASE("long strings, vectors and unordered containers are sorted, written and restored in steps") {
  auto subject = made<plain>(), other = made<plain>();
  change(*subject, "2");
  auto source = subject->begin_snapshot();
  const drained result{*source};
  CHECK(result.largest < 2 * snapshot_chunk_bytes);
  CHECK(result.idle_steps > 0);
  CHECK(source->digest() == hash_for_digest(result.bytes));
  change(*other, "1"); // inserts in another order
  change(*other, "2");
  CHECK((bytes_of(*other) == result.bytes));
  CHECK_FALSE(restores(*other, std::string_view{result.bytes}.substr(0, 1 << 20), 1001));
  CHECK_FALSE(restores(*other, result.bytes + "x", result.bytes.size()));
  CHECK(restores(*other, result.bytes, 1001));
  CHECK((bytes_of(*other) == result.bytes));
}

TEST_CASE("a write pauses while a snapshot reads the state") {
  auto subject = made<plain>();
  change(*subject, "1");
  auto before = bytes_of(*subject);
  auto source = subject->begin_snapshot();
  while (subject->traits().work->background_step()) {
  }
  REQUIRE(source->delays_writes()); // The buffer is bounded.
  fiber stack;
  stack.start([&] { change(*subject, "2"); });
  stack.resume();
  REQUIRE(stack.is_paused());
  SUBCASE("until the snapshot is written") {
    CHECK((drained{*source}.bytes == before));
    stack.resume();
  }
  SUBCASE("or abandoned") {
    source.reset();
    stack.resume();
  }
  CHECK_FALSE(stack.is_paused());
  CHECK((bytes_of(*subject) != before));
}

TEST_CASE("a snapshot passes the exception of its state on") {
  auto subject = made<failing>();
  auto source = subject->begin_snapshot();
  CHECK_THROWS_WITH(drained{*source}, "a mistake");
}

TEST_CASE("the default snapshot of an untyped state machine buffers only its first megabytes") {
  struct large_machine : machine_wrapper {
    using machine_wrapper::machine_wrapper;
    // NOLINTNEXTLINE(bugprone-parent-virtual-call): the test needs the default, which the wrapper replaces
    std::unique_ptr<snapshot_source> begin_snapshot() override { return state_machine::begin_snapshot(); }
  } subject{made<plain>()};
  CHECK_FALSE(subject.begin_snapshot()->delays_writes());
  change(subject, "1");
  CHECK(subject.begin_snapshot()->delays_writes());
}

TEST_CASE("a state of maps and small fields changes while its snapshot is written") {
  auto subject = made<with_maps>();
  change(*subject, "1");
  auto before = bytes_of(*subject);
  auto source = subject->begin_snapshot();
  CHECK_FALSE(source->delays_writes());
  CHECK(source->held_bytes() == 0);
  change(*subject, "2");
  CHECK(source->held_bytes() >= 4'000'000);
  const drained result{*source};
  CHECK(result.largest < 2 * snapshot_chunk_bytes);
  CHECK((result.bytes == before));
  CHECK(restores(*subject, before, 777));
  CHECK((bytes_of(*subject) == before));
}

} // namespace synod::snapshot_stream_test
