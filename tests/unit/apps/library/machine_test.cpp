#include "machine_calls.hpp"
#include "synod/actors/role/machine/aligned_arguments.hpp"
#include "synod/apps/library/machine.hpp"

#include "apps/library/releases.hpp"

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/machine/command_table.hpp"
#include "synod/apps/library/replies.hpp"
#include "synod/apps/simulation/checks/history.hpp"
#include "synod/apps/store/protocol/resp.hpp"

#include <doctest/doctest.h>

namespace synod::machine_test {

namespace {

struct deposit {
  std::string account;
  int32_t amount;
};
struct balance {
  std::string account;
};
struct roll {};

struct accounts {
  std::map<std::string, int64_t> all;

  void apply(const deposit& x) {
    if (x.amount < 0)
      throw command_error{"the amount is negative"};
    all[x.account] += x.amount;
  }
  uint64_t apply(roll, step& at) { return at.random(); }
  std::optional<int64_t> query(const balance& x) const {
    return all.contains(x.account) ? std::optional{all.at(x.account)} : std::nullopt;
  }
};

const auto described =
  machine<accounts>("accounts").command<deposit>("deposit").command<balance>("balance").command<roll>("roll", since{3});

std::unique_ptr<state_machine> made(const state_machine_definition& definition = described) {
  return definition.make(option_values{definition.options}, 0);
}

std::string perform(state_machine& subject, std::vector<std::string_view> words, uint16_t version = 1) {
  builder<schema::Reply> output;
  test::apply_to(&subject, words, reply{*output}, {.version = version});
  return simulation::reply_text(output->asReader());
}

struct saved_state {
  explicit saved_state(state_machine& subject) {
    auto source = subject.begin_snapshot();
    for (auto chunk = test::next_chunk(*source); !chunk.empty(); chunk = test::next_chunk(*source))
      chunks.emplace_back(chunk);
    digest = source->digest();
  }
  doctest::String restore(state_machine& into) const {
    size_t next = 0;
    return test::restore_error(into, [&] { return next < chunks.size() ? chunks[next++] : ""; }).value_or("").c_str();
  }

  std::vector<std::string> chunks;
  uint64_t digest;
};

} // namespace

TEST_CASE("a typed command is also a command of text arguments") {
  auto subject = made();
  CHECK(perform(*subject, {"DEPOSIT", "anna", "5"}) == "OK");
  CHECK(perform(*subject, {"balance", "anna"}) == "5");
  CHECK(perform(*subject, {"balance", "bert"}) == "nil");
  CHECK(subject->traits().commands[0].arity == -3);
  CHECK(subject->traits().commands[1].access == command_spec::read);
  CHECK(subject->traits().supported_versions().newest == 3);
}

TEST_CASE("arguments that do not decode, and a refusal, are error replies that change nothing") {
  auto subject = made();
  CHECK(perform(*subject, {"deposit", "anna", "5000000000"})
          .starts_with("ERR cannot decode the command: argument 2: expected an integer"));
  CHECK(perform(*subject, {"deposit", "anna", "1", "2"}).starts_with("ERR wrong number of arguments"));
  CHECK(perform(*subject, {"deposit", "anna", "-1"}) == "REFUSED the amount is negative");
  CHECK(perform(*subject, {"balance", "anna"}) == "nil");
}

TEST_CASE("a result is packed only for a client that takes it, and only from rules 3 on") {
  struct lists {
    std::vector<int> apply(roll) { return {1, 2}; }
  };
  auto subject = made(machine<lists>("lists").command<roll>("write"));
  auto is_packed = [&](uint16_t rules, bool takes_packed) {
    builder<schema::Reply> output;
    machine_context at{.rules = rules, .takes_packed = takes_packed};
    subject->apply(std::vector<std::string_view>{"write"}, reply{*output}, at);
    CHECK((encoding::from_reply<std::vector<int>>(value_of(output->asReader())) == std::vector{1, 2}));
    return !output->isArray();
  };
  CHECK(is_packed(3, true));
  CHECK_FALSE(is_packed(3, false));
  CHECK_FALSE(is_packed(2, true));
}

TEST_CASE("a read in a slot runs only on a replica that needs its result") {
  static int queries = 0;
  struct counting {
    int query(const balance&) const { return ++queries; }
  };
  auto subject = made(machine<counting>("counting").command<balance>("read"));
  machine_context at;
  subject->apply(std::vector<std::string_view>{"read", ""}, reply{}, at);
  CHECK(queries == 0);
  builder<schema::Reply> output;
  subject->apply(std::vector<std::string_view>{"read", ""}, reply{*output}, at);
  CHECK(output->getInteger() == 1);
}

TEST_CASE("a Redis client reads the largest unsigned number from rules 2 on, and a C++ client under all rules") {
  using numbers = std::tuple<uint64_t, uint64_t, int64_t>;
  struct extremes {
    numbers apply(roll) { return query(balance{}); }
    numbers query(const balance&) const { return {UINT64_MAX, INT64_MAX, -1}; }
  };
  auto subject = made(machine<extremes>("extremes").command<roll>("write").command<balance>("read"));
  for (auto is_read : {false, true}) {
    auto received = [&](uint16_t rules, int protocol) {
      builder<schema::Reply> output;
      machine_context at{.rules = rules};
      if (is_read)
        subject->query(std::vector<std::string_view>{"read", ""}, reply{*output}, at);
      else
        subject->apply(std::vector<std::string_view>{"write"}, reply{*output}, at);
      CHECK((encoding::from_reply<numbers>(value_of(output->asReader())) == extremes{}.query({})));
      std::string bytes;
      resp::writer{bytes, protocol}.reply(output->asReader());
      return bytes;
    };
    CHECK(received(1, 3) == "*3\r\n:-1\r\n:9223372036854775807\r\n:-1\r\n");
    CHECK(received(2, 2) == "*3\r\n$20\r\n18446744073709551615\r\n:9223372036854775807\r\n:-1\r\n");
    CHECK(received(2, 3) == "*3\r\n(18446744073709551615\r\n:9223372036854775807\r\n:-1\r\n");
  }
}

TEST_CASE("the default snapshot restores the state, and refuses other bytes") {
  auto subject = made(), copy = made();
  perform(*subject, {"deposit", "anna", "5"});
  std::string bytes;
  subject->snapshot([&](auto chunk) { bytes += chunk; });
  CHECK_FALSE(test::restore_error(*copy, [rest = bytes]() mutable { return std::exchange(rest, {}); }));
  CHECK(perform(*copy, {"balance", "anna"}) == "5");
  CHECK(test::restore_error(*copy, [rest = bytes + "x"]() mutable { return std::exchange(rest, {}); }));
}

TEST_CASE("releases have the same replies and digests until the version of an appended field is in use") {
  using namespace releases;
  auto earlier = made(with<account>()), later = made(second_release());
  auto nested = encoding::encode(std::vector<extended>{{1, 2, 3}});
  const std::vector<std::string_view> commands[] = {{"open", "100", "7"}, {"open", "1", "2", "3"}, {"replace", nested}, {"list"}};
  for (auto& words : commands)
    CHECK(perform(*earlier, words) == perform(*later, words));
  CHECK(saved_state{*earlier}.digest == saved_state{*later}.digest);
  CHECK(saved_state{*later}.restore(*earlier) == "");
  CHECK(perform(*later, commands[1], 2) == "OK");
  CHECK(perform(*later, commands[2], 2) == "OK");
  CHECK(saved_state{*later}.restore(*earlier) == doctest::Contains{"account has further fields"});
}

TEST_CASE("a snapshot gives an appended field its initial value, and is refused after another change") {
  using namespace releases;
  auto earlier = made(with<account>()), later = made(second_release());
  perform(*earlier, {"open", "100", "7"});
  const saved_state saved{*earlier};
  CHECK(saved.restore(*later) == "");
  builder<schema::Reply> output;
  later->query(std::vector<std::string_view>{"list"}, reply{*output}, {.version = 2});
  CHECK(simulation::reply_text(output->asReader()) == R"([["balance" 100 "debt" 7 "limit" 500]])");
  CHECK(saved.restore(*made(with<swapped>())) == doctest::Contains{"\"balance: int64\" in the snapshot"});
}

TEST_CASE("random numbers differ between commands and are equal on all replicas") {
  auto first = made(), second = made();
  machine_context at{.now = 1000, .slot = 7};
  first->begin_batch(at);
  second->begin_batch(at);
  perform(*first, {"balance", "anna"});
  auto number = perform(*first, {"roll"});
  CHECK(perform(*second, {"roll"}) == number);
  CHECK(perform(*second, {"roll"}) != number);
}

TEST_CASE("from rules 3 on, random numbers depend on the cluster's secret") {
  auto roll_with = [](uint16_t rules, hash_key secret) {
    auto subject = made();
    machine_context at{.now = 1000, .slot = 7, .version = 3, .rules = rules, .secret = secret};
    subject->begin_batch(at);
    builder<schema::Reply> output;
    subject->apply(std::vector<std::string_view>{"roll"}, reply{*output}, at);
    return simulation::reply_text(output->asReader());
  };
  CHECK(roll_with(2, {1, 2}) == roll_with(2, {}));
  CHECK(roll_with(3, {1, 2}) == roll_with(3, {1, 2}));
  CHECK(roll_with(3, {1, 2}) != roll_with(3, {1, 3}));
  CHECK(roll_with(3, {1, 2}) != roll_with(3, {}));
}

TEST_CASE("a command that could never be called is reported when it is added") {
  auto none = machine<accounts>("accounts");
  for (auto* name : {"Mixed", "", "synod.at"})
    CHECK_THROWS_AS(static_cast<void>(none.command<roll>(name)), std::invalid_argument);
  CHECK_THROWS_AS(static_cast<void>(described.command<roll>("again")), std::invalid_argument);
  CHECK_THROWS_AS(static_cast<void>(none.command<roll>("x").command<balance>("x")), std::invalid_argument);
  CHECK_THROWS_AS(none.words_of(roll{}), std::logic_error);
}

TEST_CASE("arguments that may be Cap'n Proto messages are aligned") {
  alignas(8) const char bytes[] = "x0123456789abcdef";
  const std::string_view words[] = {{bytes, 1}, {bytes + 1, 16}, {bytes + 3, 8}};
  const aligned_arguments copies{words, true};
  const arguments aligned = copies;
  CHECK(std::equal(aligned.begin(), aligned.end(), std::begin(words), std::end(words)));
  CHECK(words_of(as_data(aligned[1])).size() == 2);
  CHECK(words_of(as_data(aligned[2])).size() == 1);
}

} // namespace synod::machine_test
