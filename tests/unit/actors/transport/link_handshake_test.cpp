#include "synod/actors/transport/link_handshake.hpp"

#include "actors/transport/test_authority.hpp"

#include <doctest/doctest.h>
#include <openssl/ssl.h>

#include <string>
#include <utility>

namespace synod::link_handshake_test {

namespace {

std::shared_ptr<cluster_keys> keys_with(std::vector<std::string> secrets, const std::string& name = "test") {
  cluster config;
  config.name = name;
  config.secrets = std::move(secrets);
  return std::make_shared<cluster_keys>(config);
}

/// Node b connects to node a.
struct fixture {
  /// Runs a new handshake, with the bytes in chunks of that size. Returns whether both sides have completed it.
  bool run(size_t chunk = 1 << 20) {
    connecting.emplace(tls_side::connects, of_connecting);
    accepting.emplace(tls_side::accepts, of_accepting);
    auto pass = [chunk](const std::string& bytes, link_handshake& to) {
      for (size_t at = 0; at < bytes.size(); at += chunk)
        to.receive(bytes.substr(at, chunk));
      return bytes;
    };
    for (int flight = 0; flight < 2; ++flight) {
      recorded += pass(connecting->take_output(), *accepting);
      pass(accepting->take_output() + (flight == 1 ? follows : ""), *connecting);
    }
    return connecting->is_complete() && accepting->is_complete();
  }

  void check_both_refuse(const std::string& why) {
    CHECK(!run());
    CHECK_MESSAGE(accepting->refusal().value().starts_with(why), *accepting->refusal());
    CHECK(connecting->refusal() == accepting->refusal());
  }

  std::shared_ptr<cluster_keys> keys = keys_with({"old"});
  link_handshake::options of_connecting{keys, "b", "one", "a"}, of_accepting{keys, "a", "other"};
  std::optional<link_handshake> connecting, accepting;
  std::string recorded; // what the connecting side has sent
  std::string follows;  // appended to the last handshake bytes of the accepting side
};

/// Moves the output of `from` to `to`. Returns what `to` then reads, or "failure".
std::string transfer(tls_stream& from, tls_stream& to) {
  to.receive({from.output().data(), from.output().size()});
  from.output().clear();
  char bytes[100];
  auto size = to.read(bytes, sizeof bytes);
  return size ? std::string{bytes, *size} : "failure";
}

} // namespace

TEST_CASE_FIXTURE(fixture, "two processes of a cluster learn each other's node and continue encrypted") {
  for (size_t chunk : {1 << 20, 1, 100}) {
    REQUIRE(run(chunk));
    CHECK(connecting->other_node() == "a");
    CHECK(accepting->other_node() == "b");
    auto b = connecting->finish(-1).tls, a = accepting->finish(-1).tls;
    b->write("from b");
    a->write("from a");
    CHECK(!std::string{b->output().begin(), b->output().end()}.contains("from b"));
    CHECK(transfer(*b, *a) == "from b");
    CHECK(transfer(*a, *b) == "from a");
    b->write("changed");
    b->output().back() ^= 1;
    CHECK(transfer(*b, *a) == "failure");
  }
}

TEST_CASE_FIXTURE(fixture, "a link uses a common secret, and otherwise certificates, which prove the node") {
  const test::test_authority authority;
  auto certified_by = [&](std::vector<std::string> of_b, std::vector<std::string> of_a) {
    of_connecting.keys = authority.keys_for("DNS:b", authority.node_usages, std::move(of_b));
    of_accepting.keys = authority.keys_for("DNS:other,DNS:a", authority.node_usages, std::move(of_a));
    REQUIRE_MESSAGE(run(100), accepting->refusal().value_or(""), connecting->refusal().value_or(""));
    auto b = connecting->finish(-1), a = accepting->finish(-1);
    b.tls->write("from b");
    CHECK(transfer(*b.tls, *a.tls) == "from b");
    CHECK((!a.why_revoked() && !b.why_revoked()));
    return a.certified_node.value_or("secret") + " " + b.certified_node.value_or("secret");
  };
  CHECK(certified_by({}, {}) == "b a");
  CHECK(certified_by({"old"}, {}) == "b a");
  CHECK(certified_by({}, {"old"}) == "b a");
  CHECK(certified_by({"new"}, {"old"}) == "b a");
  CHECK(certified_by({"old"}, {"old"}) == "secret secret");
  of_connecting.keys = keys;
  CHECK(run());
  of_accepting.keys = authority.keys_for("DNS:a");
  check_both_refuse("only one side has [node-tls]");
  std::swap(of_connecting.keys, of_accepting.keys);
  check_both_refuse("only one side has [node-tls]");
  of_connecting.keys = keys_with({}); // Anybody can derive this key.
  of_accepting.keys = authority.keys_for("DNS:a");
  check_both_refuse("only one side has [node-tls]");
}

TEST_CASE_FIXTURE(fixture, "each side refuses a certificate that does not prove the other node, and both name the cause") {
  const test::test_authority authority, foreign;
  for (auto is_connecting : {true, false}) {
    std::string name = is_connecting ? "b" : "a";
    auto check_refused = [&](std::shared_ptr<cluster_keys> flawed, const std::string& flaw) {
      (is_connecting ? of_connecting : of_accepting).keys = std::move(flawed);
      (is_connecting ? of_accepting : of_connecting).keys = authority.keys_for("DNS:a,DNS:b");
      CHECK(!run());
      auto of_judge = (is_connecting ? accepting : connecting)->refusal().value_or("");
      auto of_holder = (is_connecting ? connecting : accepting)->refusal().value_or("");
      CHECK_MESSAGE(of_judge.starts_with("its certificate " + flaw), of_judge);
      CHECK_MESSAGE(of_holder.starts_with("it refuses this process, whose certificate " + flaw), of_holder);
    };
    for (auto& other : {std::string{"c"}, std::string{"*"}, name + ".example", std::string{"A,DNS:B"}})
      check_refused(authority.keys_for("DNS:" + other), "has another name");
    check_refused(authority.keys_for("DNS:" + name, "clientAuth"), "lacks a key usage");
  }
  of_connecting.keys = foreign.keys_for("DNS:b");
  of_accepting.keys = authority.keys_for("DNS:a");
  CHECK(!run());
  CHECK(connecting->refusal().value_or("").starts_with("its certificate has an unknown authority"));
}

TEST_CASE_FIXTURE(fixture, "a client's certificate connects without a node's name, and its client verifies any node") {
  const test::test_authority authority;
  of_connecting = {authority.keys_for("DNS:b", "clientAuth"), "", "one"};
  of_accepting.keys = authority.keys_for("DNS:a");
  REQUIRE(run());
  CHECK(accepting->finish(-1).certified_node == "");
  of_accepting.keys = authority.keys_for("DNS:c");
  CHECK(!run());
  of_accepting.node = "";
  CHECK(!run());
}

TEST_CASE_FIXTURE(fixture, "both sides name bytes that were changed in transit, and no certificate") {
  for (auto connecting_sends : {true, false})
    for (size_t offset : {0, 3, 10}) { // The record's type, its length and its content
      REQUIRE(run());
      auto from = connecting->finish(-1).tls, to = accepting->finish(-1).tls;
      if (!connecting_sends)
        std::swap(from, to);
      from->write("changed");
      from->output()[offset] ^= 0x7f;
      REQUIRE(transfer(*from, *to) == "failure");
      CHECK_MESSAGE(to->failure().value().starts_with("bytes were changed in transit"), *to->failure());
      REQUIRE(transfer(*to, *from) == "failure");
      CHECK_MESSAGE(!from->failure().value().contains("certificate"), *from->failure());
      CHECK((offset == 0 || from->failure()->starts_with("bytes were changed in transit")));
    }
}

TEST_CASE_FIXTURE(fixture, "a long connection renews its key and loses nothing") {
  REQUIRE(run());
  auto b = connecting->finish(-1).tls, a = accepting->finish(-1).tls;
  size_t updates = 0, received = 0;
  for (size_t i = 0; i <= tls_stream::records_per_key; ++i) {
    b->write("x");
    updates += b->output().size() > 30; // More than one record
    received += transfer(*b, *a) == "x";
  }
  CHECK(updates == 1);
  CHECK(received == tls_stream::records_per_key + 1);
}

TEST_CASE_FIXTURE(fixture, "a flood of key updates or of limited records fails the connection") {
  REQUIRE(run());
  auto b = connecting->finish(-1).tls, a = accepting->finish(-1).tls;
  SUBCASE("key updates") {
    for (size_t i = 0; i < 100 * tls_stream::max_key_updates_per_second; ++i)
      REQUIRE((::SSL_key_update(b->native(), SSL_KEY_UPDATE_NOT_REQUESTED) == 1 && ::SSL_do_handshake(b->native()) == 1));
  }
  SUBCASE("records") {
    a->limit_records(2);
    for (int i = 0; i < 2; ++i)
      CHECK((b->write("x") && transfer(*b, *a) == "x"));
  }
  b->write("x");
  CHECK(transfer(*b, *a) == "failure");
}

TEST_CASE_FIXTURE(fixture, "both sides give the same reason for a refused handshake") {
  of_connecting.keys = keys_with({"wrong"});
  check_both_refuse("it uses another secret");
  of_connecting.keys = keys_with({});
  check_both_refuse("it uses another secret");
  of_connecting.keys = keys_with({"old"}, "production");
  check_both_refuse("it belongs to a cluster with another name");
  of_connecting = of_accepting;
  check_both_refuse("the connection leads back to this process");
}

TEST_CASE_FIXTURE(fixture, "the connecting side refuses another node than it expects") {
  of_accepting.node = "c";
  CHECK(!run());
  CHECK(connecting->refusal() == "it is node 'c'");
}

TEST_CASE_FIXTURE(fixture, "consecutive releases connect in both directions, and others do not") {
  of_connecting.versions = {9, 10};
  for (auto other : {version_range{9, 9}, version_range{10, 11}}) {
    of_accepting.versions = other;
    CHECK(run());
  }
  of_accepting.versions = {11, 12};
  check_both_refuse("it has no protocol version in common");
}

TEST_CASE_FIXTURE(fixture, "every secret is accepted, the first one connects, and a deleted one revokes its connections") {
  keys->replace({"new", "old"});
  of_connecting.keys = keys_with({"unknown", "old"});
  CHECK(!run());
  of_connecting.keys = keys_with({"old", "unknown"});
  REQUIRE(run());
  auto accepted = accepting->finish(-1);
  CHECK(!accepted.why_revoked());
  keys->replace({"new"});
  CHECK(accepted.why_revoked());
  CHECK(!run());
}

TEST_CASE_FIXTURE(fixture, "foreign, endless and replayed handshakes are refused") {
  REQUIRE(run());
  auto refusal_of = [&](const std::string& bytes) {
    link_handshake subject{tls_side::accepts, of_accepting};
    subject.receive(bytes);
    CHECK(!subject.is_complete());
    return subject.refusal().value_or("");
  };
  CHECK(refusal_of("GET / HTTP/1.1\r\n\r\n") == "it is not a process of Synod");
  CHECK(refusal_of(std::string(link_handshake::max_bytes + 1, '\x16')) == "its handshake is too long");
  CHECK(refusal_of({"\x16\3\1\0\4\1\1\xff\xff", 9}) != ""); // Announces 128 KiB.
  CHECK(refusal_of(recorded) == "it did not prove that it knows the cluster's secret");
}

TEST_CASE_FIXTURE(fixture, "a handshake that is echoed is refused") {
  link_handshake subject{tls_side::connects, of_connecting};
  subject.receive(subject.take_output());
  CHECK(subject.refusal() == "it did not prove that it knows the cluster's secret");
}

TEST_CASE_FIXTURE(fixture, "a cluster without a secret continues in plain text, and loses no early bytes") {
  of_connecting.keys = of_accepting.keys = keys_with({});
  follows = "first frame";
  REQUIRE(run());
  CHECK(!accepting->finish(-1).tls);
  CHECK(connecting->finish(-1).early_bytes == "first frame");
}

} // namespace synod::link_handshake_test
