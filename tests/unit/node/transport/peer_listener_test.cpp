#include "synod/actors/node/transport/peer_listener.hpp"

#include "synod/actors/node/transport/tcp.hpp"
#include "synod/actors/role/internal/error_text.hpp"

#include <spdlog/sinks/null_sink.h>
#include <spdlog/spdlog.h>

#include <doctest/doctest.h>

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <condition_variable>
#include <mutex>

namespace synod::peer_listener_test {

namespace {

/// A blocking client of the listener. Its timeouts are reached only if a test fails.
class test_peer {
public:
  explicit test_peer(uint16_t port) : socket_{connect_to({"127.0.0.1", port}, std::chrono::seconds{10})} {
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
  bool is_accepted(std::shared_ptr<const cluster_keys> keys) {
    link_handshake handshake{tls_side::connects, {std::move(keys), "b", "test"}};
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
  fixture() {
    peer_listener::options options;
    options.keys = keys;
    options.name = "a";
    options.process = "listener";
    options.refused = refused;
    options.log = log;
    options.on_accepted = [this](peer_connection with) {
      std::lock_guard guard{mutex};
      accepted.push_back(with.socket);
      changed.notify_all();
    };
    subject = std::make_unique<peer_listener>(std::move(options));
    REQUIRE_FALSE(subject->open({"127.0.0.1", 0}));
  }
  ~fixture() {
    subject = nullptr;
    for (auto entry : accepted)
      ::close(entry);
  }

  int next_accepted() {
    std::unique_lock guard{mutex};
    REQUIRE(changed.wait_for(guard, std::chrono::seconds{20}, [this] { return !accepted.empty(); }));
    auto socket = accepted.back();
    accepted.pop_back();
    return socket;
  }

  cluster config = [] {
    cluster x;
    x.name = "test";
    x.secrets = {"a secret of theirs"};
    return x;
  }();
  std::shared_ptr<const cluster_keys> keys = std::make_shared<cluster_keys>(config);
  std::shared_ptr<refused_peers> refused = std::make_shared<refused_peers>(std::make_shared<const cluster>(config));
  std::shared_ptr<spdlog::logger> log = std::make_shared<spdlog::logger>("a", std::make_shared<spdlog::sinks::null_sink_mt>());
  std::mutex mutex;
  std::condition_variable changed;
  std::vector<int> accepted;
  std::unique_ptr<peer_listener> subject;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a peer with the cluster's key is accepted") {
  test_peer one{subject->port()};
  CHECK(one.is_accepted(keys));
  ::close(next_accepted());
}

TEST_CASE_FIXTURE(fixture, "peers without the key are disconnected and do not block other peers") {
  test_peer slow{subject->port()};
  slow.write("\x16\3");
  test_peer stranger{subject->port()}, wrong{subject->port()}, right{subject->port()};
  stranger.write('\1' + std::string(200, '\0'));
  CHECK(stranger.is_disconnected());
  config.secrets = {"another secret"};
  CHECK(!wrong.is_accepted(std::make_shared<cluster_keys>(config)));
  CHECK(wrong.is_disconnected());
  CHECK(right.is_accepted(keys));
  ::close(next_accepted());
}

TEST_CASE_FIXTURE(fixture, "a connection beyond the limit evicts the oldest pending handshake") {
  std::vector<std::unique_ptr<test_peer>> waiting;
  for (size_t i = 0; i < peer_listener::max_pending_for(1 << 20); ++i)
    waiting.push_back(std::make_unique<test_peer>(subject->port()));
  test_peer right{subject->port()};
  CHECK(right.is_accepted(keys));
  CHECK(waiting.front()->is_disconnected());
  ::close(next_accepted());
}

TEST_CASE_FIXTURE(fixture, "a silent peer is disconnected after the handshake timeout") {
  peer_listener impatient{
    {keys, "b", "listener", refused, log, nullptr, peer_listener::max_pending_for(0), std::chrono::milliseconds{20}}};
  REQUIRE_FALSE(impatient.open({"127.0.0.1", 0}));
  test_peer silent{impatient.port()};
  CHECK(silent.is_disconnected());
}

TEST_CASE_FIXTURE(fixture, "closing the listener closes pending handshakes") {
  test_peer waiting{subject->port()};
  waiting.write("\x16\3");
  subject->close();
  CHECK(waiting.is_disconnected());
}

TEST_CASE_FIXTURE(fixture, "opening a port that is in use returns an error") {
  peer_listener second{{keys, "b", "listener", refused, log, nullptr}};
  CHECK(text_of(second.open({"127.0.0.1", subject->port()})) == "Address already in use");
}

} // namespace synod::peer_listener_test
