#include "apps/library/embedding/cluster_in_code.hpp"
#include "machine_calls.hpp"

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/machine/layout.hpp"
#include "synod/apps/store/protocol/resp.hpp"

#include <doctest/doctest.h>

namespace synod::expected_test {

namespace {

struct refusal {
  std::string reason;
  uint64_t version = 0;
  bool operator==(const refusal&) const = default;
};
struct put {
  uint64_t version;
};
struct check {
  uint64_t version;
};
struct history {};
using outcome = std::expected<uint64_t, refusal>;

struct cell {
  std::vector<outcome> outcomes;
  uint64_t version = 0;

  outcome apply(const put& x) {
    return outcomes.emplace_back(query(check{x.version}).transform([this] { return ++version; }));
  }
  std::expected<void, refusal> query(const check& x) const {
    if (x.version != version)
      return std::unexpected{refusal{"stale\r\n+OK", version}};
    return {};
  }
  std::vector<outcome> query(const history&) const { return outcomes; }
};

const auto described = machine<cell>("cell").command<put>("put").command<check>("check").command<history>("history");

template <class T>
void check_round_trips(const T& value) {
  CHECK(encoding::decode<T>(encoding::encode(value)) == value);
  CHECK(encoding::from_reply<T>(encoding::to_packed_reply(value)) == value);
  CHECK(encoding::from_reply<T>(encoding::to_reply(value)) == value);
}

} // namespace

TEST_CASE("an expected has the bytes of a variant") {
  using either = std::variant<uint64_t, refusal>;
  CHECK(encoding::encode(outcome{7}) == encoding::encode(either{7u}));
  CHECK(encoding::encode(outcome{std::unexpect, "no", 1}) == encoding::encode(either{refusal{"no", 1}}));
  CHECK(encoding::encode(std::expected<void, int>{}) == encoding::encode(std::variant<std::monostate, int>{}));
  CHECK_THROWS_AS(std::ignore = encoding::decode<outcome>("\2\7"), decode_error);
}

TEST_CASE("an expected keeps its value or its error, whatever their types") {
  using same = std::expected<std::string, std::string>;
  using nested = std::expected<same, same>;
  for (const auto& one : {same{}, same{"x"}, same{std::unexpect}, same{std::unexpect, std::string(100'000, 'x')}}) {
    check_round_trips(one);
    check_round_trips(nested{std::in_place, one});
    check_round_trips(nested{std::unexpect, one});
    check_round_trips(std::optional<same>{std::in_place, one});
    check_round_trips(std::map<int, same>{{1, one}});
  }
  using optionals = std::expected<std::optional<int>, std::optional<int>>;
  check_round_trips(optionals{std::in_place});
  check_round_trips(optionals{std::unexpect});
  check_round_trips(std::vector<std::expected<void, std::errc>>{{}, std::unexpected{std::errc::timed_out}});
  check_round_trips(std::expected<int, std::vector<double>>{std::unexpect, std::vector{1.5, -2.0}});
}

TEST_CASE("a result cannot change from a variant to an expected") {
  struct earlier {
    uint64_t version = 0;
    std::variant<std::monostate, refusal> query(const check&) const { return {}; }
  };
  auto conflict = layout_conflict(machine<earlier>("cell").command<check>("check").layout(), described.layout(), "the other",
                                  layout::scope::calls);
  CHECK_MESSAGE(conflict.value_or("").contains("expected as"), conflict.value_or("none"));
  using either = std::variant<std::monostate, refusal>;
  CHECK_THROWS_AS((std::ignore = encoding::from_reply<std::expected<void, refusal>>(encoding::to_reply(either{refusal{}}))),
                  decode_error);
}

TEST_CASE("Redis clients get the value of an expected, or an error in one line") {
  const state_machine_definition definition = described;
  auto subject = definition.make(option_values{definition.options}, 0);
  auto perform = [&](const std::vector<std::string_view>& words) {
    builder<schema::Reply> output;
    test::apply_to(subject, words, reply{*output}, {.version = 1});
    std::string bytes;
    resp::writer{bytes, 2}.reply(output->asReader());
    return bytes;
  };
  CHECK(perform({"put", "0"}) == ":1\r\n");
  CHECK(perform({"check", "1"}) == "+OK\r\n");
  CHECK(perform({"put", "0"}) == "-REFUSED {reason: stale  +OK, version: 1}\r\n");
}

TEST_CASE("a typed client gets a refusal as a value") {
  const local_cluster nodes{described, 3};
  auto client = nodes[1].client();
  const outcome refused{std::unexpect, "stale\r\n+OK", 1};
  CHECK(client.call(put{0}, embedding_test::patience).get() == 1);
  CHECK(client.call(put{0}).get() == refused);
  CHECK(client.call(check{1}).get().has_value());
  CHECK(client.call(check{0}).get().error() == refused.error());
  CHECK(client.call(history{}).get() == std::vector{outcome{1}, refused});
  CHECK(client.write_with_position(put{5}).get().value == refused);
  CHECK_THROWS_AS(client.call_words({"put", "0"}).get(), command_error);
}

} // namespace synod::expected_test
