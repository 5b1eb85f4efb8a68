#include "synod/apps/library/layout_builder.hpp"

#include "apps/library/releases.hpp"

#include <doctest/doctest.h>

#include <map>
#include <set>
#include <unordered_map>

namespace synod::layout_builder_test {

using namespace releases;
using doctest::Contains;

namespace {

template <class State>
std::string layout_of(uint16_t version) {
  layout_builder types{version, {}};
  types.add_state(&encoding::facts_of<State>());
  return types.text();
}

doctest::String conflict(const std::string& before, const std::string& after) {
  auto problem = layout_conflict(after, before, "the peer", layout::scope::all);
  CHECK(layout_conflict(before, after, "the peer", layout::scope::all).has_value() == problem.has_value());
  return problem.value_or("").c_str();
}

template <class Before, class After>
doctest::String change(uint16_t version = 2) {
  return conflict(layout_of<Before>(1), layout_of<After>(version));
}

template <class Leaf>
struct tree {
  std::vector<tree> children;
  std::optional<std::array<std::pair<int, Leaf>, 1>> leaf;
};

int next_number = 0;

} // namespace

TEST_CASE("a changed field is reported with its type and its name") {
  struct inserted {
    int64_t id, balance, debt;
  };
  struct without_sign {
    uint64_t balance;
    int64_t debt;
  };
  struct generous {
    int64_t balance = 10, debt = 0;
  };
  CHECK(change<account, swapped>() == Contains{"swapped (state) has \"debt: int64\" in this program"});
  CHECK(change<account, inserted>() == Contains{"id: int64"});
  CHECK(change<account, without_sign>() == Contains{"balance: uint64"});
  CHECK(change<account, generous>() == Contains{"balance: int64 = 10"});
  CHECK(change<extended, account>() == Contains{"limit"});
  CHECK(change<tree<account>, tree<swapped>>() == Contains{"debt"});
  CHECK(change<std::map<account, int>, std::map<swapped, int>>() == Contains{"debt"});
}

TEST_CASE("other containers, units, enumerators and alternatives are reported") {
  enum class before { open, closed };
  enum class after { open, frozen, closed };
  struct on {};
  struct off {};
  CHECK(change<before, after>() == Contains{"closed = 2"});
  CHECK(change<std::variant<on, off>, std::variant<off, on>>() == Contains{"off = 0"});
  CHECK(change<std::variant<int, bool>, std::variant<bool, int>>() != "");
  CHECK(change<std::variant<std::vector<on>, std::vector<off>>, std::variant<std::vector<off>, std::vector<on>>>()
        == Contains{"off = 0"});
  enum class user {};
  enum class group {};
  CHECK(change<std::pair<user, group>, std::pair<group, user>>() == Contains{"group = 0"});
  CHECK(change<std::variant<on>, std::variant<on, off>>() == Contains{"alternatives must stay"});
  CHECK(change<std::chrono::system_clock::time_point, std::chrono::steady_clock::time_point>() == Contains{" of steady_clock("});
  CHECK(change<std::multiset<int>, std::set<int>>() != "");
  CHECK(change<std::chrono::seconds, std::chrono::minutes>() != "");
  CHECK(change<std::map<int, int>, std::unordered_map<int, int>>(1) == "");
}

TEST_CASE("an appended field needs a new version, and in a command a declaration") {
  CHECK(change<tree<account>, tree<extended>>() == "");
  CHECK(change<tree<account>, tree<extended>>(1) == Contains{"limit"});
  CHECK(conflict(with<account>().layout(), second_release().layout()) == "");
  CHECK(conflict(with<account>().layout(), with<extended>().version(2).layout()) == Contains{"(write open)"});
  CHECK(conflict(second_release().layout(), with<extended>().field<extended>("limit", since{3}).layout()) == Contains{"since 3"});
  CHECK_THROWS_AS(static_cast<void>(with<extended>().field<extended>("limits", since{2})), std::invalid_argument);
}

TEST_CASE("the order of the commands has no meaning") {
  auto reordered =
    machine<ledger<account>>("ledger").command<list>("list").command<std::vector<account>>("replace").command<account>("open");
  CHECK(conflict(with<account>().layout(), reordered.layout()) == "");
}

TEST_CASE("an initial value must be constant, unless clients always send the field") {
  struct numbered {
    int id = ++next_number;
  };
  CHECK_THROWS_AS(layout_of<numbered>(1), std::invalid_argument);
  CHECK_NOTHROW(layout_builder(1, {}).add_command("add", false, encoding::facts_of<numbered>(), nullptr));
}

} // namespace synod::layout_builder_test
