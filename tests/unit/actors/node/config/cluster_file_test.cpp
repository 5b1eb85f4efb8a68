#include "config_directory.hpp"
#include "temporary_directory.hpp"

#include "string_machine.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"

#include <doctest/doctest.h>

#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <random>

namespace synod::cluster_file_test {

namespace {

const std::string valid = R"(cluster = "test"
[[node]]
name = "a"
address = "127.0.0.1:7301"
resp = "7201"
roles = ["replica", "leader", "acceptor", "gateway"]
[[node]]
name = "b"
address = "127.0.0.1:7302"
roles = ["acceptor"]
)";

std::string error_of(const std::string& text, const registry& known = test::with_strings()) {
  auto found = parse_cluster(text, "file.conf", known);
  if (found)
    return "no error";
  return text_of(found.error());
}

std::string replaced(std::string text, const std::string& from, const std::string& to) {
  return text.replace(text.find(from), from.size(), to);
}

registry with_tally(std::vector<port_spec> ports = {{.key = "lines"}, {.key = "spare", .is_optional = true}}) {
  auto known = test::with_strings();
  role_definition tally{"tally", "", {}, {}};
  tally.ports = std::move(ports);
  known.add(tally);
  return known;
}

/// Returns a file in which node a also has the role tally, with `keys` from line 7 on.
std::string tally_file(const std::string& keys) {
  return replaced(valid, "\"gateway\"]", "\"gateway\", \"tally\"]\n" + keys);
}

#define CHECK_ERROR(text, part) CHECK_MESSAGE(error_of(text).contains(part), error_of(text))

} // namespace

TEST_CASE("a valid cluster file is read, with defaults for omitted options") {
  auto found = parse_cluster(valid + "[replica]\nwindow = 7\nbatch-limit = \"64KiB\"\n[leader]\nping-interval = \"50ms\"\n",
                             "file.conf", test::with_strings());
  REQUIRE(found);
  CHECK(found->nodes.size() == 2);
  CHECK(to_string(found->nodes[0].port("resp")->address) == "127.0.0.1:7201");
  CHECK(found->options_of("replica").number("window") == 7);
  CHECK(found->options_of("replica").bytes("batch-limit") == 65536);
  CHECK(found->options_of("leader").duration("ping-interval").count() == 50);
  CHECK(found->options_of("leader").duration("min-timeout").count() == 500);
  CHECK(found->nodes_with("acceptor") == node_set{id_of_name("a"), id_of_name("b")});
}

TEST_CASE("an error in a cluster file names file, line, key, what was found and what was expected") {
  CHECK_ERROR("clusster = \"x\"\n" + valid, "file.conf:1: unknown key 'clusster'");
  CHECK_ERROR(replaced(valid, "roles = [\"acceptor\"]", "rolles = [\"acceptor\"]"),
              "file.conf:10: unknown key 'rolles' in [[node]]; expected one of: name, address");
  CHECK_ERROR(valid + "[replica]\nwindw = 5\n", "file.conf:12: unknown key 'windw' in [replica]; expected one of: window");
  CHECK_ERROR(valid + "[replica]\nwindow = \"x\"\n",
              "file.conf:12: key 'window' in [replica]: the value has the wrong type (string)");
  CHECK_ERROR(valid + "[[node]]\nname = \"..\"\n", "'..' cannot be the name of a data directory");
  CHECK_ERROR(valid + "[replica]\nwindow = 0\n", "out of range (1 to 1024)");
  CHECK_ERROR(valid + "[leader]\nping-interval = \"5 weeks\"\n", "expected a duration");
  CHECK_ERROR(valid + "[leader]\nping-interval = 5\n", "with one unit");
  CHECK_ERROR(valid + "[leader]\nping-interval = 500ms # comment\n", "needs straight quotes: \"500ms\"");
  CHECK_ERROR(valid + "[gateway]\nmaster-names = 'one, two'\n", "only spaces separate");
  CHECK(error_of("drain-time = 0\n" + valid + "[gateway]\nidle-timeout = 0\n") == "no error");
  CHECK_ERROR(valid + "[gateway]\nidle-timeout = \"9999999h\"\n", "'9999999h' is out of range (0 to 315360000000 ms)");
  CHECK_ERROR(valid + "[gateway]\nidle-timeout = \"87601h\"\n", "out of range");
  CHECK(error_of(valid + "[gateway]\nidle-timeout = \"87600h\"\n") == "no error");
  CHECK_ERROR(valid + "[leader]\nping-interval = \"300ms\"\n", "min-timeout is 500 ms, and ping-interval 300 ms");
  CHECK_ERROR(valid + "[leader]\nmax-timeout = \"100ms\"\n", "max-timeout is 100 ms, shorter than min-timeout");
  CHECK_ERROR(replaced(valid, "\"127.0.0.1:7302\"", "7302"), "key 'address': expected a string, found a value of type integer");
  CHECK_ERROR(replaced(valid, "127.0.0.1:7302", "127.0.0.1"), "expected \"HOST:PORT\", found '127.0.0.1'");
  CHECK_ERROR(replaced(valid, "127.0.0.1:7302", "127.0.0.1:77777"), "expected \"HOST:PORT\"");
  CHECK_ERROR(replaced(valid, "127.0.0.1:7302", "127.0.0.1:7301"),
              "file.conf:9: key 'address': node 'b' has the address of node 'a' in line 4");
  for (auto* same : {"localhost", "[::ffff:127.0.0.1]"})
    CHECK_ERROR(replaced(valid, "127.0.0.1:7302", std::string{same} + ":7301"),
                "file.conf:9: key 'address': node 'b' has the address of node 'a' in line 4, 127.0.0.1:7301");
  for (auto* any : {"0.0.0.0", "[::]", "[0:0::0]", "[::ffff:0.0.0.0]"})
    CHECK_ERROR(replaced(valid, "127.0.0.1:7302", std::string{any} + ":7302"),
                "file.conf:9: key 'address': expected an address at which other nodes reach this one, found '");
  auto two = replaced(valid, "7302\"\n", "7302\"\nresp = \"7201\"\n");
  two = replaced(two, R"(["acceptor"])", R"(["gateway"])");
  CHECK_ERROR(two,
              "file.conf:10: key 'resp': node 'b' has the resp of node 'a' in line 5, 127.0.0.1:7201: expected a unique address");
  CHECK_ERROR(replaced(two, "\"7201\"", "\"localhost:7302\""), "key 'address': node 'b' has the resp of node 'a'");
  CHECK(error_of(replaced(replaced(two, "\"7201\"", "\"0\""), "\"7201\"", "\"0\"")) == "no error");
  CHECK_ERROR(replaced(valid, "\"7201\"", "\"elsewhere\""), "file.conf:5: key 'resp': expected \"HOST:PORT\" or \"PORT\", found");
  CHECK_ERROR(replaced(valid, "name = \"b\"", "name = \"a\""), "node 'a' is a duplicate: first defined in line 2");
  CHECK_ERROR(replaced(valid, "name = \"b\"\n", ""), "a [[node]] without 'name'");
  CHECK_ERROR(replaced(valid, "[\"acceptor\"]", "[\"aceptor\"]"), "unknown role 'aceptor'; expected one of: acceptor");
  CHECK_ERROR(replaced(valid, "[\"acceptor\"]", "[]"), "expected a list of role names");
  CHECK_ERROR(replaced(valid, "resp = \"7201\"\n", ""), "has the role 'gateway', but no key 'resp'");
  CHECK_ERROR("cluster = \"test\"\n", "no node");
  CHECK_ERROR(valid.substr(valid.find("[[node]]")), "key 'cluster' is missing");
  CHECK_ERROR(replaced(replaced(valid, ", \"acceptor\"", ""), "[\"acceptor\"]", "[\"replica\"]"),
              "there would be no majority of acceptors");
  CHECK_ERROR("state-machine = \"nope\"\n" + valid, "unknown state machine 'nope'; expected one of: key-value");
  CHECK_ERROR("cluster = \n", "file.conf:1:");
  CHECK_ERROR(valid + "node = 5\n", "file.conf");
}

TEST_CASE("the error for the key id names what has replaced it") {
  CHECK_ERROR(replaced(valid, "name = \"b\"", "name = \"b\"\nid = 7"), "unknown key 'id'");
}

TEST_CASE("a mutated cluster file is read or refused") {
  std::mt19937 random{1};
  const std::string alphabet = std::string{"[]{}=\"'.,#\n\\ ab1-"} + '\0';
  for (int run = 0; run < 20000; ++run) {
    auto text = valid;
    for (auto changes = 1 + random() % 5; changes > 0; --changes)
      text.insert(random() % text.size(), 1 + random() % 3, alphabet[random() % alphabet.size()]);
    CHECK_FALSE(error_of(text).empty());
  }
  for (auto* text : {"[[[", "[", "=", "[[node]]]", "a.b.c", "[node", "\""})
    CHECK_ERROR(text, "file.conf:1: ");
}

std::string error_with_secret(const std::string& text) {
  test::temporary_directory scratch;
  std::ofstream{scratch.path() / "secret"} << "0123456789abcdef";
  std::filesystem::permissions(scratch.path() / "secret", std::filesystem::perms{0600});
  return error_of("secret-file = '" + (scratch.path() / "secret").string() + "'\n" + text);
}

TEST_CASE("a node address that others can reach needs a secret") {
  auto open = replaced(valid, "127.0.0.1:7302", "192.0.2.5:7302");
  CHECK_ERROR("allow-plain-traffic = true\n" + open, "or a secret-file");
  CHECK_ERROR(open, "file.conf:9: key 'address': node 'b': others can reach 192.0.2.5:7302");
  CHECK(error_with_secret(open) == "no error");
}

TEST_CASE("a client address that others can reach needs TLS and users, or consent to plain traffic") {
  auto open = replaced(valid, "\"7201\"", "\"192.0.2.5:7201\"");
  CHECK_ERROR(open, "file.conf:5: key 'resp': node 'a': others can reach 192.0.2.5:7201, and clients need no password");
  std::string users = "users-file = 'users'\n", tls = "resp-tls = {certificate = 'c', key = 'k'}\n";
  CHECK_ERROR(tls + open, "clients need no password");
  CHECK_ERROR(users + open, "passwords are not encrypted");
  CHECK_ERROR("resp-tls = {key = 'k'}\n" + open, "expected both 'certificate' and 'key'");
  CHECK_ERROR("users-file = ''\n" + open, "expected the path of a file");
  CHECK(error_of(users + tls + open) == "no error");
  CHECK(error_of("allow-plain-traffic = true\n" + open) == "no error");
}

TEST_CASE("the secret file is relative to the cluster file and must not be world-readable") {
  test::temporary_directory scratch;
  auto file = (scratch.path() / "cluster.conf").string(), secret_path = (scratch.path() / "secret").string();
  auto with_secret = "secret-file = \"secret\"\n" + valid;
  auto read = [&] { return parse_cluster(with_secret, file, test::with_strings()); };
  auto error = [&] { return text_of(read().error()); };
  auto write = [&](const std::string& secret) { std::ofstream{secret_path} << secret; };
  CHECK(error() == file + ":1: key 'secret-file': " + secret_path + ": cannot be read: No such file or directory");
  write("0123456789abcdef \r\n\n# a comment of some length\nfedcba9876543210");
  std::filesystem::permissions(secret_path, std::filesystem::perms{0644});
  CHECK(error().starts_with(file + ":1: key 'secret-file': " + secret_path + ": everybody on this host can read it"));
  std::filesystem::permissions(secret_path, std::filesystem::perms{0640});
  REQUIRE(read());
  CHECK(read()->secrets == std::vector<std::string>{"0123456789abcdef", "fedcba9876543210"});
  write("012345678\n");
  CHECK(
    error().starts_with(file + ":1: key 'secret-file': " + secret_path + ":1: expected 16 to 1024 bytes in each line, found 9"));
  write("");
  CHECK(error().contains("found 0"));
  write(std::string(1025, 'x'));
  CHECK(error().contains("found 1025"));
  write(std::string(2 << 20, 'x'));
  CHECK(error().ends_with(secret_path + ": is too large: expected at most 1048576 bytes"));
  CHECK_ERROR("secret-file = 5\n" + valid, "file.conf:1: key 'secret-file': expected a string");
}

TEST_CASE("--secret-file overrides the key secret-file, whose file then need not be readable") {
  test::temporary_directory scratch;
  auto file = (scratch.path() / "cluster.conf").string(), given = (scratch.path() / "given").string();
  std::ofstream{file} << "secret-file = \"not there\"\n" << valid;
  std::ofstream{given} << "0123456789abcdef\n";
  std::filesystem::permissions(given, std::filesystem::perms{0400});
  REQUIRE(read_cluster(file, test::with_strings(), given));
  CHECK(read_cluster(file, test::with_strings(), given)->secrets.at(0) == "0123456789abcdef");
  CHECK(text_of(read_cluster(file, test::with_strings(), file).error()).contains("--secret-file: " + file + ": everybody"));
  auto empty = (scratch.path() / "empty").string();
  std::ofstream{empty} << "\n";
  std::filesystem::permissions(empty, std::filesystem::perms{0400});
  CHECK(text_of(read_cluster(file, test::with_strings(), empty).error()).contains("not there: cannot be read"));
  std::ofstream{file} << "secret-file = \"empty\"\n" << valid;
  CHECK(text_of(read_cluster(file, test::with_strings(), empty).error()).contains("found 0"));
  std::ofstream{file} << valid;
  REQUIRE(read_cluster(file, test::with_strings(), empty));
  CHECK(read_cluster(file, test::with_strings(), empty)->secrets.empty());
}

TEST_CASE("loopback is recognized by the address, not by a prefix of the host name") {
  for (auto* host : {"127.0.0.1", "127.200.0.9", "::1", "::ffff:127.0.0.1", "localhost"})
    CHECK_MESSAGE(is_loopback(host), host);
  for (auto* host : {"127.evil.example.org", "127.0.0.1.example.org", "localhost.example.org", "127.", "0.0.0.0",
                     "::", "::ffff:10.0.0.1", "128.0.0.1", "1270.0.0.1", "::2", "", "[::1]"})
    CHECK_MESSAGE(!is_loopback(host), host);
  CHECK_ERROR(replaced(valid, "127.0.0.1:7302", "127.evil.example.org:7302"), "others can reach 127.evil.example.org:7302");
  CHECK(error_of(replaced(valid, "127.0.0.1:7302", "[::1]:7302")) == "no error");
}

TEST_CASE("nodes on different hosts may have the same loopback address for clients") {
  auto apart =
    replaced(replaced(valid, "127.0.0.1:7301", "192.0.2.1:7301"), "127.0.0.1:7302\"\n", "192.0.2.2:7302\"\nresp = \"7201\"\n");
  apart = replaced(apart, R"(["acceptor"])", R"(["gateway"])");
  CHECK(error_with_secret(apart) == "no error");
  CHECK_ERROR(replaced(apart, "192.0.2.2", "192.0.2.1"), "key 'resp': node 'b' has the resp of node 'a'");
}

TEST_CASE("a node may listen at another address than it announces") {
  auto with = [](const std::string& line) { return replaced(valid, "resp = ", line + "\nresp = "); };
  for (auto [given, bound] : {std::pair{"::1", "[::1]:7301"}, {"[::1]", "[::1]:7301"}, {"localhost:9", "127.0.0.1:9"}}) {
    auto found = parse_cluster(with(std::string{"listen = \""} + given + "\""), "file.conf", test::with_strings());
    REQUIRE(found);
    CHECK(to_string(found->nodes[0].node_port()) == bound);
    CHECK(to_string(found->nodes[0].address) == "127.0.0.1:7301");
  }
  CHECK_ERROR(with("listen = \"7301\""), "key 'listen': expected \"HOST\" or \"HOST:PORT\", found '7301'");
  CHECK_ERROR(valid + "resp-listen = \"::1\"", "expected also the key 'resp'");
  CHECK_ERROR(with("listen = \"0.0.0.0\""),
              "key 'listen': node 'a': others can reach 0.0.0.0:7301, and the cluster has no secret");
  CHECK_ERROR(with("resp-listen = \"::\""),
              "key 'resp-listen': node 'a': others can reach [::]:7201, and clients need no password");
}

TEST_CASE("the client address may be a host name") {
  auto named = replaced(valid, "\"7201\"", "\"host-a.example.org:7201\"");
  CHECK_ERROR(named, "others can reach host-a.example.org:7201");
  CHECK(error_of("allow-plain-traffic = true\n" + named) == "no error");
}

TEST_CASE("localhost as a client address means 127.0.0.1") {
  auto found = parse_cluster(replaced(valid, "\"7201\"", "\"localhost:7201\""), "file.conf", test::with_strings());
  REQUIRE(found);
  CHECK(to_string(found->nodes[0].port("resp")->address) == "127.0.0.1:7201");
}

TEST_CASE("an empty cluster file is reported as empty") {
  CHECK_ERROR("", "file.conf: is empty: expected cluster");
  CHECK_ERROR("\n \t\r\n", "file.conf: is empty");
  test::temporary_directory scratch;
  auto path = scratch.path() / "cluster.conf";
  std::ofstream{path}.close();
  auto found = read_cluster(path, test::with_strings());
  REQUIRE(!found);
  CHECK(text_of(found.error()) == path.string() + ": is empty: expected cluster = \"NAME\" and [[node]] tables");
  CHECK(text_of(read_cluster(scratch.path(), test::with_strings()).error()).ends_with("cannot be read: expected a regular file"));
}

TEST_CASE("a cluster file must be a regular file of at most 1 MiB") {
  test::temporary_directory scratch;
  auto path = scratch.path() / "cluster.conf";
  auto error = [&] { return text_of(read_cluster(path, test::with_strings()).error()); };
  std::filesystem::create_symlink("/dev/zero", path);
  CHECK(error() == path.string() + ": cannot be read: expected a regular file");
  std::filesystem::remove(path);
  REQUIRE(::mkfifo(path.c_str(), 0600) == 0);
  CHECK(error() == path.string() + ": cannot be read: expected a regular file");
  std::filesystem::remove(path);
  std::ofstream{path} << valid << std::string((1 << 20) - valid.size(), '#');
  CHECK(read_cluster(path, test::with_strings()));
  std::ofstream{path, std::ios::app} << "#";
  CHECK(error() == path.string() + ": is too large: expected at most 1048576 bytes");
}

TEST_CASE("the example cluster files are valid") {
  for (auto* name : {"three-nodes.conf", "separate-acceptors.conf"})
    CHECK(read_cluster(test::config_directory / name, test::with_strings()));
}

TEST_CASE("a user's role has its own port next to the gateway's, and may omit an optional one") {
  auto found = parse_cluster(tally_file("lines = '7501'\nlines-listen = '127.0.0.2'"), "file.conf", with_tally());
  REQUIRE(found);
  auto& node = found->nodes[0];
  REQUIRE(node.ports.size() == 2);
  CHECK(node.port("lines")->role == "tally");
  CHECK(to_string(node.port("lines")->to_bind()) == "127.0.0.2:7501");
  CHECK_FALSE(node.port("spare"));
  CHECK_FALSE(found->nodes[1].serves_clients());
}

TEST_CASE("the port of a user's role is checked like the gateway's") {
  const std::pair<std::string, const char*> cases[] = {
    {tally_file(""), "node 'a' has the role 'tally', but no key 'lines'"},
    {tally_file("lines = 'x'"), "file.conf:7: key 'lines': expected \"HOST:PORT\""},
    {tally_file("lines = '7201'"), "key 'lines': node 'a' has the resp of node 'a'"},
    {tally_file("lines = '192.0.2.5:7501'"), "others can reach 192.0.2.5:7501, and clients need no password"},
    {tally_file("lines = '7501'\nspare-listen = '::1'"), "key 'spare-listen': expected also the key 'spare'"},
    {tally_file("line = '7501'"), "unknown key 'line' in [[node]]"},
    {valid + "lines = '7501'", "key 'lines': expected also the role 'tally' on node 'b'"},
  };
  for (auto& entry : cases) {
    auto problem = error_of(entry.first, with_tally());
    CHECK_MESSAGE(problem.contains(entry.second), problem);
  }
}

TEST_CASE("a role cannot ask for a key that is in use") {
  for (auto* key : {"resp", "http"})
    CHECK(error_of(valid, with_tally({{.key = key}})).ends_with("which is in use; rename its port"));
}

TEST_CASE("a tool accepts unknown keys only on a node with an unknown role") {
  auto known = test::with_strings();
  known.accept_unknown();
  CHECK(error_of(tally_file("lines = '7501'"), known) == "no error");
  CHECK(error_of(valid + "lines = '7501'", known) != "no error");
}

TEST_CASE("the key resp needs the role gateway") {
  CHECK_ERROR(replaced(valid, ", \"gateway\"", ""), "key 'resp': expected also the role 'gateway' on node 'a'");
}

} // namespace synod::cluster_file_test
