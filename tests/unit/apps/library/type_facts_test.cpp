#include "synod/apps/library/encoding.hpp"

#include <doctest/doctest.h>

#include <map>
#include <set>

namespace synod::type_facts_test {

using encoding::facts_of;

namespace {

enum class letter : char { none, comma = ',' };
enum plain { first, second };
enum class answer : bool { no, yes };

template <class, int>
struct sample {
  int64_t limit = 500;
  std::map<std::string, std::optional<double>> größe;
  std::array<letter, 2> x1{};
  std::multiset<std::chrono::milliseconds> _times;
};

struct base {
  bool flag = true;
};
class derived : base {
  uint8_t own_ = 0;

public:
  SYNOD_FIELDS(base::flag, own_)
};

} // namespace

TEST_CASE("the definitions of fields are the same with every compiler, because releases compare them") {
  CHECK(facts_of<sample<std::pair<int, int>, 3>>().field_definitions(false)
        == std::vector<std::string>{"limit: int64", "größe: set(tuple(bytes optional(float64)))", "x1: array2(enum(uint8))",
                                    "_times: multiset(duration1/1000(int64))"});
  CHECK(facts_of<sample<int, 0>>().field_definitions()[0] == "limit: int64 = 500");
  CHECK(facts_of<derived>().field_definitions() == std::vector<std::string>{"flag: bool = 1", "own_: uint8"});
}

TEST_CASE("only the enumerators of an enum have names") {
  auto names = [](const encoding::type_facts& facts) {
    std::string all;
    for (size_t i = 0; i < facts.named_enumerators; ++i)
      all += facts.name_of(i).empty() ? "" : facts.name_of(i) + std::to_string(i);
    return all;
  };
  CHECK(names(facts_of<letter>()) == "none0comma44");
  CHECK(names(facts_of<plain>()) == "first0second1");
  CHECK(names(facts_of<answer>()) == "no0yes1");
}

TEST_CASE("an appended field counts for the memory limit of a command only from its version on") {
  const std::vector<encoding::appended_field> appended{{&typeid(derived), 1, 2}};
  CHECK(encoding::known_fields{&appended, 1}.weight(facts_of<derived>()) == encoding::known_fields{}.weight(facts_of<base>()));
  CHECK(encoding::known_fields{&appended, 2}.weight(facts_of<derived>()) == 10);
}

} // namespace synod::type_facts_test
