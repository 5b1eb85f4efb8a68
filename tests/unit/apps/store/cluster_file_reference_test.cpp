// Generates the tables of config/manual/reference/cluster-file.md.
#include "apps/store/with_redis.hpp"
#include "config_directory.hpp"

#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/config/key_tables.hpp"
#include "synod/actors/node/storage/shared_settings.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/library/roles/relay.hpp"

#include <doctest/doctest.h>

#include <fstream>
#include <set>
#include <sstream>

namespace synod::cluster_file_reference_test {

namespace {

std::string bare(std::string header) {
  std::erase_if(header, [](char c) { return c == '[' || c == ']'; });
  return header;
}

/// Changes an option, to see whether nodes would refuse each other.
std::string agreement_of(const std::string& table, const std::string& key, const registry& known) {
  if (table == "node")
    return key == "name" || key == "roles" || key == "address" || key == "groups" ? "members" : "no";
  if (key == "cluster" || key == "name" || key == "groups")
    return "**yes**";
  if (table.empty() || table.ends_with("-tls"))
    return key == "secret-file" ? "its content" : "no";
  auto config = dev_cluster(3, 7101, known);
  config.role_options.at("leader").set("lease", int64_t{1000}); // Without a lease, its further options have no effect.
  auto before = shared_settings_of(config);
  auto& options = table == "state-machine" ? config.machine_options : config.role_options.at(table);
  options.set(key, int64_t{7});
  if (!disagreement(before, shared_settings_of(config)))
    return "no";
  return std::ranges::contains(options.first_values(), key) ? "at first" : "**yes**";
}

std::string markdown_of(const registry& known) {
  std::string text;
  for (auto& [header, help, keys] : key_tables(known)) {
    text += fmt::format("\n## {}\n\n{}{}.\n\n| key | type | default | must agree | meaning |\n|---|---|---|---|---|\n",
                        header.empty() ? "The whole cluster" : '`' + header + '`', static_cast<char>(std::toupper(help[0])),
                        help.substr(1));
    for (auto& key : keys)
      text += fmt::format("| `{}` | {} | {} | {} | {}{} |\n", key.name, key.type,
                          key.has_default ? '`' + key.value + '`' : "none", agreement_of(bare(header), key.name, known), key.help,
                          key.has_default ? "" : "; for example `" + key.value + '`');
  }
  return text;
}

} // namespace

TEST_CASE("the reference of the cluster file is current") {
  auto path = test::config_directory / "../manual/reference/cluster-file.md";
  std::string page;
  std::getline(std::ifstream{path}, page, '\0');
  auto comment_end = page.find("-->\n");
  REQUIRE(comment_end != page.npos);
  auto expected = page.substr(0, comment_end + 4) + markdown_of(with_relay(test::with_redis()));
  if (std::getenv("SYNOD_RENEW_REFERENCE"))
    std::ofstream{path} << expected;
  else
    CHECK_MESSAGE((page == expected), "to renew the page, run this test with SYNOD_RENEW_REFERENCE=1");
}

TEST_CASE("the reference has exactly the keys that the parser accepts outside of the tables of options") {
  auto known = test::with_redis();
  auto tables = key_tables(known);
  for (auto& table : std::span{tables}.first(4)) {
    auto error = text_of(parse_cluster(table.header + "\nunknown = 1", "file", known).error());
    std::istringstream list{error.substr(error.find("one of:") + 7)};
    std::set<std::string> accepted, described;
    for (std::string word; list >> word && word != "Keys";)
      accepted.insert(bare(word.substr(0, word.find_first_of(",."))));
    for (auto& other : tables)
      accepted.erase(bare(other.header));
    for (auto& key : table.keys)
      described.insert(key.name);
    CHECK_MESSAGE(accepted == described, error);
  }
}

} // namespace synod::cluster_file_reference_test
