#include "synod/actors/node/config/groups.hpp"

#include "string_machine.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/machine/key_groups.hpp"

#include <doctest/doctest.h>
#include <spdlog/fmt/fmt.h>

namespace synod::groups_test {

namespace {

const std::string six_groups = R"(cluster = "bank"
groups = 6
node = [
  {name = "a", address = "127.0.0.1:7300", roles = ["replica", "leader", "acceptor", "gateway"], resp = "7200", http = "7400"},
  {name = "b", address = "127.0.0.2:7300", listen = "127.0.0.2:7310", http = "0", roles = ["replica", "leader", "acceptor"]},
  {name = "c", address = "127.0.0.3:7300", roles = ["replica", "leader", "acceptor"], groups = [0, 1, 2]},
  {name = "d", address = "127.0.0.4:7300", roles = ["replica", "leader", "acceptor"], groups = [3, 4, 5]},
]
)";

caf::expected<cluster> parse(const std::string& text) {
  return parse_cluster(text, "file.conf", test::with_strings());
}

/// Returns the error for the file in which `to` replaces each `from`.
std::string error_with(const std::string& from, const std::string& to) {
  auto text = six_groups;
  for (auto at = text.find(from); at != text.npos; at = text.find(from, at + to.size()))
    text.replace(at, from.size(), to);
  auto found = parse(text);
  return found ? "no error" : text_of(found.error());
}

std::string preferred_leaders(const std::string& text) {
  std::string names;
  for (auto& group : groups_of(parse(text).value()))
    names += group.preferred_leader();
  return names;
}

} // namespace

TEST_CASE("a group has its own name, nodes, ports and directory") {
  auto group = group_of(parse(six_groups).value(), 4);
  CHECK(group.name == "bank.4-of-6");
  CHECK((group.nodes.size() == 3 && !group.find("c")));
  CHECK(group.find("a")->address.port == 7304);
  CHECK(group.find("a")->port("resp")->address.port == 7204);
  CHECK(group.find("a")->http->port == 7404);
  CHECK(group.find("b")->listen->port == 7314);
  CHECK(group.find("b")->http->port == 0);
  CHECK(directory_of(group, "/data") == "/data/4");
}

TEST_CASE("the groups prefer their nodes in turn, unless the file names one of their nodes") {
  CHECK(preferred_leaders(six_groups) == "abcdab");
  CHECK(preferred_leaders(six_groups + "[leader]\npreferred = \"c\"") == "cccabd");
  CHECK(text_of(parse(six_groups + "[leader]\npreferred = \"z\"").error()).ends_with("a node with the role leader"));
}

TEST_CASE("only an existing group can be selected, and a file without groups is group 0") {
  auto file = parse(six_groups).value();
  CHECK(!select_group(file, std::nullopt));
  CHECK(!select_group(file, 6));
  auto single = dev_cluster(3, 7101, test::with_strings());
  CHECK(select_group(single, 0).value().name == single.name);
  CHECK(directory_of(select_group(single, 0).value(), "/data") == "/data");
  CHECK(!select_group(single, 1));
}

TEST_CASE("a cluster file with wrong groups is refused") {
  for (auto [from, to, part] : std::initializer_list<std::array<std::string, 3>>{
         {"groups = 6", "groups = 1", "expected a number from 2 to 64, found 1"},
         {"groups = 6", "groups = 65", "expected a number from 2 to 64, found 65"},
         {"groups = 6", "groups = \"6\"", "found a value of type string"},
         {"groups = 6", "groups = 5", "node 'd' has the group 5"},
         {"groups = 6", "", "expected also groups = N"},
         {"[0, 1, 2]", "[]", "expected a list of the groups"},
         {"[0, 1, 2]", "[0, -1]", "found -1"},
         {"[0, 1, 2]", "[1, 1]", "group 1 is named twice"},
         {"bank", std::string(58, 'x'), "has over 64 bytes"},
         {"\"7400\"", "\"7205\"", "expected ranges that do not overlap"},
         {"\"7400\"", "\"0.0.0.0:7295\"", "expected ranges that do not overlap"},
         {"127.0.0.3:7300", "127.0.0.4:7305", "expected ranges that do not overlap"},
         {"\"7400\"", "\"7206\"", "no error"},
         {"\"7400\"", "\"65531\"", "expected ports up to 65535"},
         {"\"7400\"", "\"65530\"", "no error"},
         {", http = ", ", groups = [0], http = ", "no error"}}) {
    auto error = error_with(from, to);
    auto description = to + ": " + error;
    CHECK_MESSAGE(error.find(part) != error.npos, description);
  }
  auto lacking = parse("cluster = \"x\"\ngroups = 2\n[[node]]\nname = \"a\"\naddress = \"127.0.0.1:1\"\n"
                       "roles = [\"replica\", \"leader\", \"acceptor\"]\ngroups = [0]");
  CHECK(text_of(lacking.error()) == "file.conf:2: no node of group 1 has the role 'acceptor'");
}

TEST_CASE("the range in a group's name has exactly the hash slots of its keys") {
  for (unsigned count = 2; count <= max_groups; ++count)
    for (unsigned group = 0; group < count; ++group) {
      auto range = hash_slot_range::of_cluster(group_name("a.b", group, count));
      auto group_at = [count](unsigned slot) { return slot * count / hash_slot_count; };
      CHECK((group_at(range.first) == group && group_at(range.end - 1) == group && group_at(range.end) == group + 1));
      CHECK((group == 0 ? range.first == 0 : group_at(range.first - 1) == group - 1));
    }
}

TEST_CASE("any other name of a cluster has all hash slots") {
  for (auto* name : {"", "bank", "bank.", "bank.2", "bank.6-of-6", "bank.0-of-0", "bank.01-of-6", "bank.1-of-6x", "bank.1-of-65"})
    CHECK(hash_slot_range::of_cluster(name) == hash_slot_range{0, hash_slot_count});
}

namespace {

/// Returns six groups on the nodes a, b, c and so on, each with these further keys.
std::string with_nodes(const std::vector<std::string>& keys) {
  std::string text = "cluster = \"bank\"\ngroups = 6\n";
  for (char name = 'a'; auto& own : keys) {
    text += fmt::format("[[node]]\nname = \"{}\"\naddress = \"127.0.0.{}:7300\"\n", name, int{name});
    text += "roles = [\"replica\", \"leader\", \"acceptor\"]\n" + own + "\n";
    ++name;
  }
  return text;
}

} // namespace

TEST_CASE("the leaders spread evenly, whichever two groups a fourth node takes") {
  CHECK(preferred_leaders(with_nodes({"", "", ""})) == "abcabc");
  for (unsigned first = 0; first < 6; ++first)
    for (auto second = first + 1; second < 6; ++second) {
      auto names = preferred_leaders(with_nodes({"", "", "", fmt::format("groups = [{}, {}]", first, second)}));
      for (auto name : {'a', 'b', 'c', 'd'})
        CHECK_MESSAGE((std::ranges::count(names, name) == 1 || std::ranges::count(names, name) == 2), names);
      CHECK((names[first] == 'd' || names[second] == 'd'));
    }
}

TEST_CASE("a node with the key leads is preferred by exactly those groups") {
  CHECK(preferred_leaders(with_nodes({"leads = []", "", ""})) == "bcbcbc");
  CHECK(preferred_leaders(with_nodes({"leads = [1, 2, 3, 5]", "", ""})) == "baaaca");
  CHECK(preferred_leaders(with_nodes({"leads = []", "leads = [4]"})) == "b");
  auto error_of = [](const std::string& text) { return text_of(parse(text).error()); };
  CHECK(error_of(with_nodes({"leads = [1]", "leads = [1]"})).contains("lists group 1 too"));
  CHECK(error_of(with_nodes({"", "leads = [1]\ngroups = [2]"})).contains("has no leader in group 1"));
  CHECK(error_of(with_nodes({"leads = [6]"})).contains("has no leader in group 6"));
  CHECK(error_of(with_nodes({"leads = 1"})).contains("expected a list"));
  CHECK(error_of(with_nodes({"leads = []\n[leader]\npreferred = \"a\""})).contains("expected either"));
}

} // namespace synod::groups_test
