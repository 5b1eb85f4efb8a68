#include "synod/apps/library/capnp_messages.hpp"
#include "synod/apps/library/replies.hpp"
#include "synod/apps/store/protocol/resp.hpp"
#include "synod/messages/client.capnp.h"

#include <doctest/doctest.h>

#include <list>
#include <map>
#include <random>
#include <set>
#include <unordered_map>
#include <unordered_set>

namespace synod::encoding_test {

using namespace encoding;
using namespace std::chrono_literals;

namespace {

enum class colour : int8_t { red = -1, green };

class hidden {
public:
  explicit hidden(int number = 0) : number_{number} {}
  auto fields() { return std::tie(number_); }
  bool operator==(const hidden&) const = default;

private:
  int number_;
};

struct tree {
  std::vector<tree> children;
  bool operator==(const tree&) const = default;
};

struct everything {
  bool flag = true;
  char letter = 0;
  int64_t low = 0;
  uint64_t high = 0;
  double real = 0;
  colour shade = colour::red;
  std::string text = "initial";
  std::vector<std::byte> bytes;
  std::optional<int> maybe;
  std::variant<int, std::string> either;
  std::array<int16_t, 3> three{};
  std::map<std::string, std::set<int>> sets;
  std::unordered_map<int, std::list<float>> lists;
  std::vector<bool> bits;
  std::tuple<int, std::pair<int, int>> nested;
  std::chrono::sys_time<std::chrono::seconds> when;
  hidden secret{};
  tree root;

  bool operator==(const everything&) const = default;
};

everything filled() {
  return {false,
          '\xff',
          INT64_MIN,
          UINT64_MAX,
          -0.1,
          colour::green,
          std::string{"a\0b", 3},
          {std::byte{200}},
          0,
          "",
          {0, -5, 0},
          {{"x", {1, 2}}, {"", {}}},
          {{7, {1.5f}}, {0, {}}},
          {true, false},
          {0, {0, 3}},
          std::chrono::sys_seconds{5s},
          hidden{9},
          {{{}, {{{}}}}}};
}

} // namespace

TEST_CASE("every supported type survives the binary encoding and the arguments of a command") {
  for (auto& value : {everything{}, filled()}) {
    CHECK(decode<everything>(encode(value)) == value);
    auto words = to_words("name", value);
    CHECK(from_words<everything>(std::vector<std::string_view>{words.begin(), words.end()}) == value);
    CHECK(from_reply<everything>(to_reply(value)) == value);
  }
  CHECK(from_reply<uint64_t>(to_reply(UINT64_MAX)) == UINT64_MAX);
  CHECK(from_reply<std::optional<std::string>>(to_reply(std::optional<std::string>{""})) == "");
  CHECK_FALSE(from_reply<std::optional<int>>(to_reply(std::optional<int>{})));
}

TEST_CASE("the encoding never changes, because logs and snapshots contain it") {
  struct sample {
    int number;
    std::string text;
    std::vector<uint16_t> list;
    double real;
    bool last;
  };
  CHECK(encode(sample{-2, "hi", {300}, 2.0, false}) == std::string{"\x04\x03\x02hi\x01\xac\x02\x40"});
  CHECK(to_words("set", sample{-2, "hi", {300}, 0.5, true})
        == std::vector<std::string>{"set", "-2", "hi", "\x01\xac\x02", "0.5", "1"});
}

TEST_CASE("a field that is left out gets the initial value of its own struct") {
  struct inner {
    int limit = 500;
  };
  struct outer {
    inner part{7};
  };
  for (int limit : {0, 7, 500})
    CHECK(decode<outer>(encode(outer{{limit}})).part.limit == limit);
}

TEST_CASE("keys that have become equal are an error") {
  CHECK_THROWS_AS(decode<std::set<int>>(encode(std::multiset{1, 1})), decode_error);
}

/// Returns what a Redis client receives, with a space for each line break.
std::string resp3_of(const reply_value& value) {
  builder<schema::Reply> built;
  write_reply(value, reply{*built}, rules_versions.newest);
  std::string bytes;
  resp::writer{bytes, 3}.reply(built->asReader());
  std::erase(bytes, '\r');
  std::ranges::replace(bytes, '\n', ' ');
  return bytes;
}

TEST_CASE("a Redis client receives a result as arrays and maps") {
  struct item {
    std::string name;
    std::optional<double> price;
  };
  CHECK(resp3_of(to_reply(std::vector<item>{{"tea", 1.5}, {"", {}}}))
        == "*2 %2 $4 name $3 tea $5 price ,1.5 %2 $4 name $0  $5 price _ ");
  CHECK(resp3_of(to_reply(std::unordered_map<int, bool>{{2, true}, {1, false}, {3, true}})) == "%3 :1 :0 :2 :1 :3 :1 ");
  CHECK(resp3_of(to_reply(std::multimap<int, int>{{1, 2}, {1, 3}})) == "*2 *2 :1 :2 *2 :1 :3 ");
  using choice = std::variant<std::monostate, std::chrono::seconds>;
  CHECK(resp3_of(to_reply(std::pair{choice{}, choice{std::chrono::seconds{5}}})) == "*2 *2 :0 _ *2 :1 :5 ");
  CHECK_THROWS_AS(from_reply<std::vector<int8_t>>(to_reply(std::vector{300})), decode_error);
}

TEST_CASE("a packed result reads like its arrays, for the library and for Redis clients") {
  struct item {
    std::string name;
    std::optional<double> price;
    std::variant<std::monostate, uint64_t, std::multimap<int, int>> more;
  };
  const std::vector<item> items{{"tea", 1.5, UINT64_MAX}, {"", {}, {}}, {"pot", -0.0, std::multimap<int, int>{{1, 2}, {1, 3}}}};
  auto packed = to_packed_reply(items);
  REQUIRE(packed.shape == reply_value::meaning::packed);
  CHECK(resp3_of(packed) == resp3_of(to_reply(items)));
  CHECK(encode(from_reply<std::vector<item>>(packed)) == encode(items));
  CHECK(unpacked(packed, false).elements.at(2).elements.at(3).text == "-0");
  for (auto cut = packed; !cut.text.empty(); cut.text.pop_back()) {
    CHECK_FALSE(resp3_of(cut).empty());
    CHECK(unpacked(cut, false).elements.size() <= items.size());
  }
}

TEST_CASE("the bytes of a packed result never change, and have each field name once") {
  struct point {
    int x;
    std::string tag;
  };
  using namespace std::string_view_literals;
  CHECK(to_packed_reply(std::vector<point>{{-1, "a"}, {2, ""}}).text == "\1\2\1x\3tag\5\2\10\2\0\0\1\1\3\1a\10\2\0\0\1\4\3\0"sv);
}

TEST_CASE("an unordered result is sorted by its replies") {
  CHECK(resp3_of(to_packed_reply(std::unordered_set<double>{10, 9, -1})) == "*3 ,-1 ,10 ,9 ");
  CHECK(resp3_of(to_packed_reply(std::unordered_set<std::optional<int>>{3, -300, {}})) == "*3 _ :-300 :3 ");
  CHECK(resp3_of(to_packed_reply(
          std::unordered_multimap<std::string, std::vector<int>>{{"b", {}}, {"aa", {2}}, {"aa", {1, 5}}, {"aa", {1}}}))
        == "*4 *2 $2 aa *1 :1 *2 $2 aa *2 :1 :5 *2 $2 aa *1 :2 *2 $1 b *0 ");
}

TEST_CASE("a packed hash table has the same bytes whichever type of struct comes first") {
  struct cat {
    int lives;
  };
  struct dog {
    int tricks;
  };
  using pets = std::unordered_map<int, std::variant<cat, dog>>;
  const pets cat_first{{1, cat{9}}, {2, dog{3}}}, dog_first{{2, dog{3}}, {1, cat{9}}};
  REQUIRE(cat_first.begin()->first != dog_first.begin()->first);
  CHECK(to_packed_reply(cat_first).text == to_packed_reply(dog_first).text);
  for (auto* each : {&cat_first, &dog_first})
    CHECK(encode(from_reply<pets>(to_packed_reply(*each))) == encode(cat_first));
}

TEST_CASE("the library receives a result that is too deep or too large for arrays") {
  struct nested {
    std::vector<nested> inner;
  } deep;
  for (int depth = 0; depth < 50; ++depth)
    deep = nested{std::vector(1, deep)};
  builder<schema::Reply> built;
  write_reply(to_reply(deep), reply{*built}, rules_versions.newest);
  auto received = message<schema::Reply>::from(built.finish().content()->words());
  REQUIRE(received);
  CHECK(encode(from_reply<nested>(value_of(**received))) == encode(deep));
  const std::optional large = std::vector<int>(2'700'000, 7);
  auto encoded = to_reply(large);
  CHECK((from_reply<std::optional<std::vector<int>>>(encoded) == large));
  CHECK(resp3_of(encoded).starts_with("-ERR"));
}

TEST_CASE("an optional argument may be plain text") {
  using text = std::optional<std::string>;
  CHECK(from_argument<text>("tea") == "tea");
  CHECK(from_argument<text>("") == "");
  CHECK(from_argument<std::optional<int>>("-5") == -5);
  CHECK_FALSE(from_argument<std::optional<int>>(""));
  for (auto& value : {text{}, text{""}, text{std::string(1, '\0')}, text{"\1"}})
    CHECK((from_argument<text>(to_argument(value)) == value));
}

TEST_CASE("a refusal reaches its caller with its code and text") {
  for (auto& sent : {command_error{"plain"}, command_error{"taken", 2067}, command_error{"[5] no code"}, command_error{"", -1}})
    try {
      const reply_value refusal{reply_value::kind::error, 0, refusal_text(sent)};
      FAIL(unless_error(refusal).text);
    } catch (const command_error& received) {
      CHECK(received.code() == sent.code());
      CHECK(std::string{received.what()} == sent.what());
    }
}

TEST_CASE("a client skips appended fields of a result at any depth, and notices other changes") {
  struct before {
    int balance, debt;
  };
  struct after {
    int balance, debt;
    std::vector<std::string> notes{"none"};
  };
  struct swapped {
    int debt, balance;
  };
  auto reply = to_reply(std::unordered_map<int, after>{{1, {100, 7, {"a", "b"}}}, {2, {5, 6, {}}}});
  auto seen = from_reply<std::map<int, before>>(reply);
  CHECK(seen.at(1).debt == 7);
  CHECK(seen.at(2).balance == 5);
  const std::vector<appended_field> appended{{&typeid(after), 2, 2}};
  CHECK(resp3_of(to_reply(after{1, 2}, {&appended, 1})) == resp3_of(to_reply(before{1, 2})));
  CHECK(from_reply<after>(to_reply(before{1, 2})).notes.at(0) == "none");
  CHECK(encode(from_reply<std::vector<before>>(to_packed_reply(std::vector<after>{{100, 7, {"a"}}, {5, 6, {}}})))
        == encode(std::vector<before>{{100, 7}, {5, 6}}));
  CHECK(from_reply<after>(to_packed_reply(before{1, 2})).notes.at(0) == "none");
  CHECK_THROWS_WITH(from_reply<swapped>(to_packed_reply(before{1, 2})), doctest::Contains{"swapped has \"debt: int32\""});
  CHECK_THROWS_WITH(from_reply<swapped>(to_reply(before{1, 2})), doctest::Contains{"swapped has \"debt: int32\""});
}

TEST_CASE("a hash table has the same bytes whatever its history") {
  std::unordered_map<int, int> few, many{1000};
  for (int i = 0; i < 50; ++i) {
    few[i] = i;
    many[49 - i] = 49 - i;
  }
  CHECK(encode(few) == encode(many));
}

TEST_CASE("a release may add fields, and has the same bytes while they are empty") {
  struct before {
    int number;
  };
  struct after {
    int number;
    std::map<int, int> table;
    std::variant<int, double> either;
    std::array<int, 2> pair;
    before inner;
  };
  CHECK(encode(after{5, {}, {}, {}, {}}) == encode(before{5}));
  CHECK(decode<after>(encode(before{5})).number == 5);
  CHECK_THROWS_AS(decode<before>(encode(after{5, {{1, 1}}, {}, {}, {}})), decode_error);
}

TEST_CASE("damaged bytes give a value or a decode_error, and nothing else") {
  std::mt19937 random{1};
  auto good = encode(filled());
  size_t refused = 0;
  for (size_t i = 0; i < 5000; ++i) {
    auto bytes = good.substr(0, i < good.size() ? i : good.size());
    if (i >= good.size())
      bytes[random() % bytes.size()] = static_cast<char>(random());
    try {
      decode<everything>(bytes, true);
      CHECK(i >= good.size());
    } catch (const decode_error&) {
      ++refused;
    }
  }
  CHECK(refused > good.size());
}

TEST_CASE("a command can exhaust neither the stack nor the memory") {
  std::string deep;
  for (int i = 0; i < 1'000'000; ++i)
    deep += "\x01\x01";
  CHECK_THROWS_AS(from_argument<tree>(deep + '\0'), decode_error);
  writer wide;
  wide.text(std::string(5000, '\0'));
  using large = std::vector<std::optional<std::array<char, 16384>>>;
  CHECK(from_argument<std::vector<int>>(wide.bytes).size() == 5000);
  CHECK_THROWS_AS(from_argument<large>(wide.bytes), decode_error);
  for (auto* text : {"", "128", "1x", " 1", "1.0"})
    CHECK_THROWS_AS(from_argument<int8_t>(text), decode_error);
  CHECK_THROWS_AS(from_argument<unsigned>("-1"), decode_error);
}

TEST_CASE("a Cap'n Proto message is read at any address, and is checked") {
  builder<schema::Position> built;
  built->setSlot(7);
  auto bytes = to_argument(built.finish());
  for (size_t offset = 0; offset < 8; ++offset) {
    auto shifted = std::string(offset, ' ') + bytes;
    CHECK(from_argument<message<schema::Position>>(std::string_view{shifted}.substr(offset))->getSlot() == 7);
  }
  CHECK_THROWS_AS(from_argument<message<schema::Position>>(bytes.substr(1)), decode_error);
  CHECK_THROWS_AS(from_argument<message<schema::Position>>(std::string(16, '\x7f')), decode_error);
}

} // namespace synod::encoding_test
