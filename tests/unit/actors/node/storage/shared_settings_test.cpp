#include "config_directory.hpp"

#include "string_machine.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/storage/shared_settings.hpp"

#include <doctest/doctest.h>

#include <algorithm>

namespace synod::shared_settings_test {

namespace {

cluster three() {
  auto known = test::with_strings();
  auto read = read_cluster(test::config_directory / "three-nodes.conf", known);
  REQUIRE(read);
  return *read;
}

std::string difference_by(void (*change)(cluster&), std::string (*of)(const cluster&) = bootstrap_terms_of) {
  auto other = three();
  change(other);
  auto differs = disagreement(of(three()), of(other));
  return differs ? differs->first + " | " + differs->second : "";
}

} // namespace

TEST_CASE("the order of roles and of the nodes after the first in a cluster file does not matter") {
  CHECK(difference_by([](cluster& config) {
          std::reverse(config.nodes.begin() + 1, config.nodes.end());
          std::reverse(config.nodes[0].roles.begin(), config.nodes[0].roles.end());
        }).empty());
}

TEST_CASE("a difference is reported with the lines of both sides") {
  CHECK(difference_by([](cluster& config) { config.nodes.pop_back(); }).contains(" | (not set)"));
  CHECK(difference_by([](cluster& config) { std::swap(config.nodes[0], config.nodes[1]); }).contains("the first node is b"));
  CHECK(
    difference_by([](cluster& config) { config.nodes[0].roles = {"replica", "gateway"}; }).contains("node a has role acceptor"));
  CHECK(difference_by([](cluster& config) { config.role_options["replica"].set("window", int64_t{7}); }).contains("WINDOW 7"));
  CHECK(difference_by([](cluster& config) { config.state_machine = "bank"; }).contains("state machine bank"));
}

TEST_CASE("lease settings cannot change, and are omitted if leases are off") {
  auto with = [](const char* option, int64_t value) {
    auto x = three();
    x.role_options["leader"].set("lease", int64_t{500});
    x.role_options["leader"].set(option, value);
    return shared_settings_of(x);
  };
  auto none = shared_settings_of(three());
  CHECK(!none.contains("lease "));
  CHECK(with("lease-clock-drift", 10'000).contains("lease 500 ms, clocks 10000 millionths wrong"));
  CHECK(disagreement(none, with("lease", 500)));
  CHECK(disagreement(with("lease", 500), none));
  CHECK(disagreement(with("lease", 500), with("lease", 600)));
  CHECK(disagreement(with("lease-clock-drift", 10'000), with("lease-clock-drift", 20'000)));
}

TEST_CASE("local options may differ between nodes") {
  CHECK(difference_by([](cluster& config) { config.role_options["gateway"].set("max-clients", int64_t{7}); }).empty());
  CHECK(difference_by([](cluster& config) { config.nodes[0].roles.push_back("auditor"); }).empty());
  CHECK(difference_by([](cluster& config) { config.nodes[1].address.port = 9; }).empty());
}

TEST_CASE("the members are no shared setting") {
  auto common = [](const cluster& config) { return shared_settings_of(config); };
  CHECK(difference_by([](cluster& config) { config.nodes.pop_back(); }, common).empty());
  CHECK_FALSE(difference_by([](cluster& config) { config.role_options["replica"].set("window", int64_t{7}); }, common).empty());
  CHECK_FALSE(difference_by([](cluster& config) { config.machine_options.set("value-limit", int64_t{7}); }, common).empty());
}

TEST_CASE("WINDOW cannot change") {
  CHECK(disagreement("cluster 'x'\nWINDOW 256\n", "cluster 'x'\nWINDOW 7\n"));
}

TEST_CASE("an option of the state machine that only one release has is accepted; a changed option is not") {
  std::string before = "cluster 'x'\nstate machine's limit 5\n";
  CHECK_FALSE(disagreement(before, before));
  CHECK_FALSE(disagreement(before, before + "state machine's new 7\n"));
  auto other = disagreement(before, "cluster 'x'\nstate machine's limit 6\n");
  REQUIRE(other);
  CHECK(other->first == "state machine's limit 5");
  CHECK(other->second == "state machine's limit 6");
  CHECK_FALSE(disagreement(before, "cluster 'x'\n"));
  CHECK(disagreement(before, before + "node 7 is 'z' with acceptor\n"));
}

} // namespace synod::shared_settings_test
