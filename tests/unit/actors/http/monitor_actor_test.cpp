#include "actors/http/monitor_fixture.hpp"

#include <doctest/doctest.h>
#include <spdlog/fmt/fmt.h>

namespace synod::monitor_test {

using fixture = test::monitor_fixture;

namespace {

constexpr const char* other_host = "10.0.0.9:1";
const std::string as_scraper = "Authorization: Basic c2NyYXBlcjpzZWNyZXQ=\r\n";

} // namespace

TEST_CASE_FIXTURE(fixture, "a node that starts is alive and not ready") {
  CHECK(response_to(send("/livez")) == "200 ok\n");
  CHECK(response_to(send("/readyz")).starts_with("503 starting"));
  CHECK(response_to(send("/metrics")).contains("synod_node_ready{node=\"a\"} 0"));
}

TEST_CASE_FIXTURE(fixture, "/readyz gives the node's reason to any host, and refuses a misspelled parameter") {
  start_node();
  CHECK(response_to(send("/readyz?node=a", other_host)) == "200 ok\n");
  CHECK(response_to(send("/readyz?write&stopping=404", other_host)) == "503 disks full\n");
  CHECK(response_to(send("/readyz?writes")).starts_with("400 "));
  CHECK(response_to(send("/readyz?node=b")).starts_with("404 "));
  CHECK(*status_requests == 0);
}

TEST_CASE_FIXTURE(fixture, "another host needs the right monitor for the metrics") {
  start_node();
  CHECK(response_to(send("/metrics", other_host)).starts_with("401 "));
  for (auto* wrong : {"Basic c2NyYXBlcjp3cm9uZw==", "Basic =", "Basic !!!!", "Bearer c2NyYXBlcjpzZWNyZXQ="}) {
    CHECK(response_to(send("/metrics", other_host, std::string{"Authorization: "} + wrong + "\r\n")).starts_with("401 "));
    CHECK(clients->closed.contains(last_client));
  }
  CHECK(response_to(send("/metrics", other_host, "Authorization: Basic YXBwOnNlY3JldA==\r\n")).starts_with("403 "));
  CHECK(*status_requests == 0);
  CHECK(response_to(send("/metrics", other_host, as_scraper)).contains("synod_http_failed_logins_total{node=\"a\"} 5"));
  CHECK_FALSE(clients->unauthenticated[last_client]);
  CHECK(response_to(send("/metrics", "[::ffff:127.0.0.1]:1")).starts_with("200 "));
}

TEST_CASE_FIXTURE(fixture, "on loopback, the metrics need a login under a foreign name") {
  for (auto* host : {"Host: 127.0.0.1:7401\r\n", "Host: localhost\r\n", ""})
    CHECK(response_to(send("/metrics", "127.0.0.1:1", host)).starts_with("200 "));
  CHECK(response_to(send("/metrics", "127.0.0.1:1", "Host: example.com:7401\r\n")).starts_with("403 without a login"));
  CHECK(response_to(send("/metrics", "127.0.0.1:1", "Host: example.com:7401\r\n" + as_scraper)).starts_with("200 "));
}

TEST_CASE_FIXTURE(fixture, "on loopback, the web UI refuses foreign names and foreign origins") {
  auto status_of = [&](const std::string& headers) {
    return response_to(send("/data/about", "127.0.0.1:1", headers)).substr(0, 3);
  };
  for (auto* host : {"127.0.0.1:7100", "localhost", "[::1]:80", "[::1]"})
    CHECK(status_of(fmt::format("Host: {0}\r\nOrigin: http://{0}\r\n", host)) == "200");
  for (auto* host : {"example.com:7100", "127.0.0.1.example.com", "localhost:1@example.com", ""})
    CHECK(status_of(fmt::format("Host: {}\r\n", host)) == "403");
  for (auto* origin : {"http://example.com", "null", "http://localhost:7101"})
    CHECK(status_of(fmt::format("Host: localhost:7100\r\nOrigin: {}\r\n", origin)) == "403");
}

TEST_CASE_FIXTURE(fixture, "the web UI has a content security policy, and its data needs the token") {
  const std::string host = "Host: localhost\r\n";
  auto client = send("/", "127.0.0.1:1", host);
  CHECK(clients->take(client).contains("Content-Security-Policy: default-src 'none'; script-src 'self';"));
  auto about = response_to(send("/data/about", "127.0.0.1:1", host));
  auto token = about.substr(about.find(":\"") + 2, 32);
  CHECK(response_to(send("/data/act", "127.0.0.1:1", host + "Synod-Token: " + token + "\r\n")) == "200 data of /data/act");
  for (auto& wrong : {std::string{}, token.substr(1), std::string(32, '0')})
    CHECK(response_to(send("/data/act", "127.0.0.1:1", host + "Synod-Token: " + wrong + "\r\n")).starts_with("403 "));
}

TEST_CASE("another host needs the right monitor for the web UI, also if the metrics are open") {
  fixture port{true, true};
  CHECK(port.response_to(port.send("/metrics", other_host)).starts_with("200 "));
  for (auto* path : {"/", "/main.js", "/data/about", "/data/frames"})
    CHECK(port.response_to(port.send(path, other_host, "Host: localhost\r\n")).starts_with("401 "));
  CHECK(port.response_to(port.send("/", other_host, "Host: node1\r\n" + as_scraper)).starts_with("200 "));
}

TEST_CASE("a port that trusts no client asks loopback addresses for a login") {
  fixture port{true, false, http::trusted_clients::none};
  for (auto* from : {"127.0.0.1:1", "127.0.0.6:1", "[::1]:1", "[::ffff:127.0.0.1]:1"})
    for (auto* path : {"/metrics", "/", "/data/about"}) {
      CHECK(port.response_to(port.send(path, from, "Host: localhost\r\n")).starts_with("401 "));
      CHECK(port.clients->unauthenticated[port.last_client]);
      CHECK(port.response_to(port.send(path, from, "Host: node1\r\n" + as_scraper)).starts_with("200 "));
    }
}

TEST_CASE("a port without encryption accepts no password") {
  fixture port{false};
  CHECK(port.response_to(port.send("/metrics", other_host, as_scraper)).starts_with("403 passwords are not encrypted"));
}

TEST_CASE_FIXTURE(fixture, "scrapes share one status per interval, and too many get 429") {
  start_node();
  send("/metrics");
  in.pass(std::chrono::milliseconds{5});
  for (size_t i = 0; i <= http::monitor_actor::max_scrapes_of_host; ++i)
    send("/metrics");
  in.pass(http::monitor_actor::scrape_interval / 2);
  CHECK(*status_requests == 1);
  auto refused = last_client, of_other_host = send("/metrics", "127.0.0.2:1");
  CHECK(response_to(refused).starts_with("429 "));
  CHECK(response_to(of_other_host).starts_with("200 "));
  CHECK(response_to(refused - 1).starts_with("200 "));
  CHECK(*status_requests == 2);
}

} // namespace synod::monitor_test
