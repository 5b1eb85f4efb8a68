#include "apps/library/roles/role_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::role_port_test {

using namespace synod::test;
using namespace std::chrono_literals;

namespace {

/// Keeps all output as unsent, until the test clears it.
struct recorded_sockets : sockets {
  uint16_t port() const override { return 1; }
  void events(socket_handler* given) override { handler = given; }
  void start() override {}
  void stop() override {}
  void send(uint64_t, std::string& bytes) override { output += std::exchange(bytes, {}); }
  size_t unsent_bytes(uint64_t) const override { return output.size(); }
  std::optional<std::string> listen_again() override { return {}; }
  void read(uint64_t, bool on) override { is_reading = on; }
  void close(uint64_t id) override {
    is_closed = true;
    handler->on_close(id);
  }
  void end_turn_soon() override {}

  socket_handler* handler = nullptr;
  std::string output;
  bool is_reading = true;
  bool is_closed = false;
};

void echo(const client_connection& from) {
  from.read_line([from](const std::string& line) {
    from.write("<" + line + ">");
    echo(from);
  });
}

struct fixture : role_fixture {
  void serve(const std::function<void(client_connection)>& on_connect, const std::string& more_options = "") {
    host->port = wire;
    REQUIRE(start(role_with([=](scripted& self) { self.listen("own", on_connect); }).port("own"),
                  "own = \"3\"\n[mine]\nmax-clients = 1\n" + more_options)
            == "");
    REQUIRE(connect(1));
  }

  bool connect(uint64_t id) {
    std::string refusal;
    auto is_accepted = wire->handler->on_connect(id, "", "", refusal);
    run();
    return is_accepted;
  }

  void receive(const std::string& bytes) {
    wire->handler->on_bytes(1, bytes);
    run();
  }

  void drain() {
    wire->output.clear();
    wire->handler->on_sent(1);
    run();
  }

  std::shared_ptr<recorded_sockets> wire = std::make_shared<recorded_sockets>();
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a port closes a connection after its idle timeout, and has no such timeout by default") {
  SUBCASE("with a timeout") {
    serve(echo, "port-idle-timeout = \"10s\"");
    pass(9s);
    receive("half of a line");
    pass(9s);
    CHECK(!wire->is_closed);
    pass(2s);
    CHECK(wire->is_closed);
    CHECK(connect(2));
  }
  SUBCASE("by default") {
    serve(echo);
    pass(10min);
    CHECK(!wire->is_closed);
  }
}

TEST_CASE_FIXTURE(fixture, "a port serves all complete lines of a client that has ended, and closes after the replies") {
  serve(echo);
  receive("a\r\n\nb");
  wire->handler->on_bytes(1, "c\nd");
  wire->handler->on_end(1);
  run();
  CHECK(wire->output == "<a><><bc>");
  CHECK(!connect(2));
  drain();
  CHECK(wire->is_closed);
  CHECK(connect(3));
}

TEST_CASE_FIXTURE(fixture, "a client that reads no replies is not read") {
  serve(echo);
  receive(std::string(client_connection::max_line_bytes, 'x') + "\nnext\n");
  CHECK(wire->output.ends_with("x>"));
  CHECK(!wire->is_reading);
  drain();
  CHECK(wire->output == "<next>");
  CHECK(wire->is_reading);
}

TEST_CASE_FIXTURE(fixture, "a connection is closed at each of its limits") {
  SUBCASE("a line") {
    serve(echo);
    receive(std::string(client_connection::max_line_bytes + 1, 'x'));
  }
  SUBCASE("a read") {
    serve([](auto from) { from.read(client_connection::max_buffer_bytes + 1, [](auto) {}); });
  }
  SUBCASE("the output") {
    serve([](auto to) { to.write(std::string(client_connection::max_buffer_bytes + 1, 'x')); });
  }
  CHECK(wire->is_closed);
}

TEST_CASE_FIXTURE(fixture, "a waiting read keeps its connection open, and gets exactly its bytes") {
  serve([&](auto from) { from.read(3, [&](auto bytes) { seen = bytes; }); });
  receive("a\n");
  CHECK(!wire->is_closed);
  receive("bc");
  CHECK(seen == "a\nb");
  CHECK(wire->is_closed);
}

TEST_CASE_FIXTURE(fixture, "a closing connection stays while its client reads, and then for a minute") {
  serve([](auto to) { to.write("a long reply"); });
  for (int i = 0; i < 5; ++i) {
    pass(10s);
    wire->output.pop_back();
  }
  pass(60s);
  CHECK(!wire->is_closed);
  pass(10s);
  CHECK(wire->is_closed);
}

TEST_CASE_FIXTURE(fixture, "a role that only writes loses a departed client after a minute") {
  std::optional<client_connection> kept;
  serve([&](auto from) { from.read_line([&, from](auto) { kept = from; }); });
  receive("subscribe\nunread\n");
  REQUIRE(wire->is_reading);
  wire->handler->on_end(1);
  pass(60s);
  CHECK(kept->is_open());
  pass(10s);
  CHECK(wire->is_closed);
}

TEST_CASE_FIXTURE(fixture, "a client has rights only after a login within max-clients, and has three attempts") {
  host->logins = std::make_shared<user_table>(user_table::parse("app read " + user_table::hash("secret"), "users").value());
  std::vector<client_connection> all;
  serve([&](auto from) { all.push_back(from); });
  REQUIRE(connect(2));
  CHECK(!all[0].rights());
  CHECK(all[0].log_in("app", "secret") == login_result::accepted);
  CHECK(all[0].rights().value().read);
  CHECK(all[1].log_in("app", "secret") == login_result::too_many_clients);
  CHECK(!all[1].rights());
  for (auto* password : {"a", "b", "c", "secret"})
    CHECK(all[0].log_in("app", password) == login_result::refused);
  run();
  CHECK(!all[0].is_open());
}

} // namespace synod::role_port_test
