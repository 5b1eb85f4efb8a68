#include "synod/actors/transport/listener.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/transport/link_handshake.hpp"
#include "synod/actors/transport/tcp.hpp"

#include <spdlog/sinks/ostream_sink.h>
#include <spdlog/spdlog.h>

#include <doctest/doctest.h>

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <condition_variable>
#include <mutex>
#include <sstream>

namespace synod::listener_test {

namespace {

/// A blocking client of the listener. Its timeouts are reached only if a test fails.
class test_peer {
public:
  explicit test_peer(uint16_t port) : socket_{*connect_to({"127.0.0.1", port}, std::chrono::seconds{10})} {
    REQUIRE(socket_ >= 0);
  }
  ~test_peer() { ::close(socket_); }
  test_peer(const test_peer&) = delete;
  test_peer& operator=(const test_peer&) = delete;

  void write(const std::string& bytes) {
    REQUIRE(::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(bytes.size()));
  }
  /// Returns the next `count` bytes, or fewer if the listener closes the connection.
  std::string read(size_t count) {
    std::string all;
    char buffer[4096];
    while (all.size() < count) {
      pollfd wait{socket_, POLLIN, 0};
      REQUIRE(::poll(&wait, 1, 20'000) == 1);
      auto size = ::recv(socket_, buffer, std::min(sizeof buffer, count - all.size()), 0);
      if (size <= 0)
        return all;
      all.append(buffer, static_cast<size_t>(size));
    }
    return all;
  }
  bool is_disconnected() { return read(1).empty(); }
  bool is_accepted(std::shared_ptr<const cluster_keys> keys, const char* name = "b") {
    link_handshake handshake{tls_side::connects, {std::move(keys), name, "test"}};
    while (!handshake.is_complete() && !handshake.refusal()) {
      if (auto bytes = handshake.take_output(); !bytes.empty())
        write(bytes);
      auto next = read(1);
      REQUIRE(!next.empty());
      handshake.receive(next);
    }
    return handshake.is_complete();
  }

private:
  int socket_;
};

struct fixture {
  fixture() { REQUIRE_FALSE(subject->open({"127.0.0.1", 0})); }
  ~fixture() {
    subject = nullptr;
    for (auto entry : accepted)
      ::close(entry);
  }

  listener::options options(std::chrono::milliseconds timeout = std::chrono::seconds{12}) {
    auto accept = [this](peer_connection with, auto) {
      std::lock_guard guard{mutex};
      accepted.push_back(with.socket);
      changed.notify_all();
    };
    auto make = [this] {
      return std::make_unique<link_handshake>(tls_side::accepts, link_handshake::options{keys, "a", "listener"});
    };
    return {"node", make, accept, log, max_pending, timeout, std::make_shared<const cluster>(config)};
  }

  int next_accepted() {
    std::unique_lock guard{mutex};
    REQUIRE(changed.wait_for(guard, std::chrono::seconds{20}, [this] { return !accepted.empty(); }));
    auto socket = accepted.back();
    accepted.pop_back();
    return socket;
  }

  static constexpr size_t max_pending = 16;
  cluster config = [] {
    cluster x;
    x.name = "test";
    x.secrets = {"a secret of theirs"};
    x.nodes.push_back({"b", 1, {}, {}, {}});
    return x;
  }();
  std::shared_ptr<const cluster_keys> keys = std::make_shared<cluster_keys>(config);
  std::ostringstream logged; // read it only after `close`
  std::shared_ptr<spdlog::logger> log =
    std::make_shared<spdlog::logger>("a", std::make_shared<spdlog::sinks::ostream_sink_mt>(logged));
  std::mutex mutex;
  std::condition_variable changed;
  std::vector<int> accepted;
  std::unique_ptr<listener> subject = std::make_unique<listener>(options());
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a peer with the cluster's key is accepted") {
  test_peer one{subject->bound().port};
  CHECK(one.is_accepted(keys));
  ::close(next_accepted());
}

TEST_CASE_FIXTURE(fixture, "peers without the key are disconnected and do not block other peers") {
  test_peer slow{subject->bound().port};
  slow.write("\x16\3");
  test_peer unauthenticated{subject->bound().port}, wrong{subject->bound().port}, right{subject->bound().port};
  unauthenticated.write('\1' + std::string(200, '\0'));
  CHECK(unauthenticated.is_disconnected());
  config.secrets = {"another secret"};
  CHECK(!wrong.is_accepted(std::make_shared<cluster_keys>(config)));
  CHECK(wrong.is_disconnected());
  CHECK(right.is_accepted(keys));
  ::close(next_accepted());
}

TEST_CASE_FIXTURE(fixture, "a connection beyond the limit evicts the oldest pending handshake") {
  std::vector<std::unique_ptr<test_peer>> waiting;
  for (size_t i = 0; i < max_pending; ++i)
    waiting.push_back(std::make_unique<test_peer>(subject->bound().port));
  test_peer right{subject->bound().port};
  CHECK(right.is_accepted(keys));
  CHECK(waiting.front()->is_disconnected());
  ::close(next_accepted());
}

TEST_CASE_FIXTURE(fixture, "a refusal is logged with the claimed name only if that is a node's name") {
  config.secrets = {"another secret"};
  for (auto* name : {"b", "your bank"})
    CHECK(!test_peer{subject->bound().port}.is_accepted(std::make_shared<cluster_keys>(config), name));
  subject->close();
  CHECK(logged.str().contains("that claims to be node b is refused: it uses another secret"));
  CHECK(!logged.str().contains("your bank"));
}

TEST_CASE_FIXTURE(fixture, "a silent peer is disconnected after the handshake timeout") {
  listener impatient{options(std::chrono::milliseconds{20})};
  REQUIRE_FALSE(impatient.open({"127.0.0.1", 0}));
  test_peer silent{impatient.bound().port};
  CHECK(silent.is_disconnected());
}

TEST_CASE_FIXTURE(fixture, "closing the listener closes pending handshakes") {
  test_peer waiting{subject->bound().port};
  waiting.write("\x16\3");
  subject->close();
  CHECK(waiting.is_disconnected());
}

TEST_CASE_FIXTURE(fixture, "opening a port that is in use returns an error") {
  listener second{options()};
  CHECK(text_of(second.open({"127.0.0.1", subject->bound().port})) == "Address already in use");
}

} // namespace synod::listener_test
