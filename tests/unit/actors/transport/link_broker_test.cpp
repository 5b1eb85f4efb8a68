// Tests a link against a peer that sends arbitrary bytes.
#include "synod/actors/transport/link_broker.hpp"

#include "actors/transport/processes.hpp"
#include "harness.hpp"

#include "synod/actors/transport/link_socket.hpp"

#include <caf/io/middleman.hpp>

#include <cstring>
#include <thread>

namespace synod::link_broker_test {

namespace {

using namespace synod::test;
using namespace caf::io::basp;

/// A process with one link. The test reads and writes raw bytes at the other end.
struct bare_peer {
  explicit bare_peer(socket_pair sockets = local_sockets(), std::optional<std::string> certified_node = {})
    : socket{sockets.second} {
    ::fcntl(socket, F_SETFL, ::fcntl(socket, F_GETFL) & ~O_NONBLOCK);
    remote_link::connect(process.system, {.socket = sockets.first, .certified_node = std::move(certified_node)},
                         [x = connected](auto& other) { x->set_value(other); });
  }
  ~bare_peer() {
    ::shutdown(socket, SHUT_RDWR);
    sender = {}; // Joins the thread before its descriptor can be reused.
    ::close(socket);
  }

  /// Appends a frame with those values.
  template <class... Ts>
  void add(header frame, Ts... values) {
    auto write = caf::make_callback([&](caf::serializer& sink) -> caf::error { return sink(values...); });
    caf::actor_system& system = process.system;
    caf::scoped_execution_unit unit{&system};
    instance::write(&unit, bytes, frame, sizeof...(values) > 0 ? &write : nullptr);
  }
  void add_handshake(const caf::node_id& node, caf::actor_id published) {
    add({message_type::server_handshake, 0, 0, version, 0, 0}, node, std::vector<std::string>{"generic-caf-app"}, published,
        std::set<std::string>{});
  }
  static constexpr uint32_t placeholder = 0x23232323; // "####"
  /// Repeats the only added frame, each time with another number for `placeholder`. Serializing each frame could take so long
  /// that the link times out.
  void repeat(uint32_t count) {
    std::string frame{bytes.begin(), bytes.end()};
    auto* number = &frame.at(frame.find("####"));
    bytes.resize(count * frame.size());
    for (uint32_t i = 1; i <= count; ++i) {
      std::memcpy(number, &i, sizeof i);
      std::memcpy(&bytes[(i - 1) * frame.size()], frame.data(), frame.size());
    }
  }
  /// Sends the added frames from another thread, because the process may stop reading.
  void send() {
    sender = std::jthread{[to = socket, all = std::exchange(bytes, {})] {
      for (size_t at = 0; at < all.size();) {
        auto size = ::send(to, all.data() + at, all.size() - at, MSG_NOSIGNAL);
        if (size <= 0)
          return;
        at += static_cast<size_t>(size);
      }
    }};
  }
  /// Completes CAF's handshake. Returns the proxy of the test's published actor.
  caf::actor accept() {
    add_handshake(node, 5);
    send();
    auto found = connected->get_future().get();
    REQUIRE(found);
    return caf::actor_cast<caf::actor>(found);
  }
  /// Returns the next frame that is not a heartbeat.
  std::pair<header, std::string> receive() {
    for (;;) {
      header frame;
      auto head = read(header_size);
      caf::binary_deserializer source{nullptr, head.data(), head.size()};
      REQUIRE(!source(frame));
      auto payload = read(frame.payload_len);
      if (!is_heartbeat(frame))
        return {frame, payload};
    }
  }
  std::string read(size_t size) {
    std::string all(size, '\0');
    for (size_t at = 0; at < size;) { // MSG_WAITALL may return a part: closing an earlier loop of libuv 1.50 interrupts it.
      auto received = ::recv(socket, all.data() + at, size - at, 0);
      REQUIRE(received > 0);
      at += static_cast<size_t>(received);
    }
    return all;
  }

  std::shared_ptr<std::promise<caf::strong_actor_ptr>> connected = std::make_shared<std::promise<caf::strong_actor_ptr>>();
  test_process process;
  int socket;
  caf::node_id node = caf::make_node_id(1, caf::node_id::default_data::host_id_type{{1}});
  std::vector<char> bytes;
  std::jthread sender;
};

header message_from(caf::actor_id sender, caf::actor_id to = 1) {
  return {message_type::direct_message, 0, 0, 0, sender, to};
}

/// A message of the built-in roles.
message<schema::Hello> hello_with(size_t bytes) {
  builder<schema::Hello> built{bytes + 256};
  built->setRefusal(std::string(bytes, 'x'));
  return built.finish();
}

/// Returns why the connection ends.
std::string end_after_sending(bare_peer& subject, const caf::actor& published) {
  caf::scoped_actor self{subject.process.system};
  self->monitor(published);
  subject.send();
  return reason_of_end(self);
}

} // namespace

TEST_CASE("connecting fails if the peer closes, publishes no actor or stays silent") {
  bare_peer silent;
  ::shutdown(silent.socket, SHUT_RDWR);
  CHECK(silent.connected->get_future().get() == nullptr);
  bare_peer publishes_nothing;
  publishes_nothing.add_handshake(publishes_nothing.node, 0);
  publishes_nothing.send();
  CHECK(publishes_nothing.connected->get_future().get() == nullptr);
  bare_peer waits;
  CHECK(waits.connected->get_future().wait_for(10s) == std::future_status::ready);
}

TEST_CASE("a certificate permits no hello that its holder has relayed") {
  bare_peer subject{local_sockets(), "b"};
  subject.accept();
  caf::scoped_actor self{subject.process.system};
  subject.process.system.registry().put(self->id(), caf::actor_cast<caf::strong_actor_ptr>(self));
  auto hello = [](const char* refusal) {
    builder<schema::Hello> built;
    built->setNode("b");
    built->setRefusal(refusal);
    return caf::make_message(built.finish());
  };
  const std::vector<caf::strong_actor_ptr> no_stages;
  subject.add({message_type::routed_message, 0, 0, 0, 7, self->id()},
              caf::make_node_id(2, caf::node_id::default_data::host_id_type{{2}}), subject.process.system.node(), no_stages,
              hello("relayed"));
  subject.add(message_from(5, self->id()), no_stages, hello("direct"));
  subject.send();
  self->receive([](const message<schema::Hello>& first) { CHECK(std::string{first->getRefusal().cStr()} == "direct"); });
}

TEST_CASE("a client's link never keeps the id of a node's process") {
  for (auto is_client_first : {true, false}) {
    bare_peer subject{local_sockets(), is_client_first ? "" : "b"};
    auto published = subject.accept();
    caf::scoped_actor self{subject.process.system};
    self->monitor(published);
    auto [accepted, later] = local_sockets();
    remote_link::accept(subject.process.system, {.socket = accepted, .certified_node = is_client_first ? "b" : ""}, nullptr);
    subject.add({message_type::client_handshake, header::select_connection_flag, 0, 0, 0, 0}, subject.node);
    REQUIRE(::send(later, subject.bytes.data(), subject.bytes.size(), MSG_NOSIGNAL) > 0);
    if (is_client_first) {
      CHECK(reason_of_end(self).contains("a node has the id"));
    } else {
      ::fcntl(later, F_SETFL, 0);
      for (char ignored[256]; ::recv(later, ignored, sizeof ignored, 0) > 0;) {
      }
      CHECK(self->mailbox().empty());
    }
    ::close(later);
  }
}

TEST_CASE("when two processes connect at the same time, the connection of the one with the lower id stays") {
  for (uint8_t byte : {0, 255}) {
    bare_peer subject;
    caf::node_id::default_data::host_id_type host;
    host.fill(byte);
    host.back() = 1;
    subject.node = caf::make_node_id(1, host);
    auto published = subject.accept();
    auto [accepted, crossing] = local_sockets();
    remote_link::accept(subject.process.system, {accepted}, nullptr);
    subject.add({message_type::client_handshake, header::select_connection_flag, 0, 0, 0, 0}, subject.node);
    REQUIRE(::send(crossing, subject.bytes.data(), subject.bytes.size(), MSG_NOSIGNAL) > 0);
    pollfd both[] = {{subject.socket, 0, 0}, {crossing, 0, 0}};
    REQUIRE(::poll(both, 2, 30'000) == 1);
    CHECK((both[0].revents == 0) == (subject.process.system.node() < subject.node));
    ::close(crossing);
  }
}

TEST_CASE("malformed frames end the connection") {
  auto ends = [](auto add) {
    bare_peer subject;
    auto published = subject.accept();
    add(subject);
    CHECK(end_after_sending(subject, published) == "the peer sent a malformed frame");
  };
  ends([](auto& item) { item.bytes.assign(header_size, '\xff'); });
  ends([](auto& item) { item.add({message_type::heartbeat, 0, 0, 1, 0, 0}); });
  ends([](auto& item) { item.add_handshake(item.node, 5); }); // A second handshake.
  ends([](auto& item) { item.add({message_type::down_message, 0, 0, 0, 5, 0}, std::string{"no node"}); });
  ends([](auto& item) {
    item.add(message_from(5), std::string{});
    std::memset(item.bytes.data() + 4, '\x7f', 4); // The payload length.
  });
}

TEST_CASE("a message with an excessive size or depth is dropped, and the link stays open") {
  bare_peer subject;
  auto published = subject.accept();
  std::promise<uint64_t> received;
  auto receiver = subject.process.system.spawn(
    [&](caf::event_based_actor*) -> caf::behavior { return {[&](uint64_t number) { received.set_value(number); }}; });
  subject.process.system.registry().put(receiver.id(), caf::actor_cast<caf::strong_actor_ptr>(receiver));
  std::vector<caf::strong_actor_ptr> stages;
  auto deep = caf::make_message(uint64_t{1});
  for (int i = 0; i < 100; ++i) // Above the limit, but not too deep for this test's own stack.
    deep = caf::make_message(caf::error{1, caf::atom("deep"), deep});
  subject.add(message_from(5, receiver.id()), stages, deep);
  subject.add(message_from(5, receiver.id()), uint8_t{0xff}, uint32_t{0xffffffff}); // A huge number of stages.
  subject.add(message_from(5, receiver.id()), stages, caf::make_message(uint64_t{7}));
  subject.send();
  auto result = received.get_future();
  REQUIRE(result.wait_for(30s) == std::future_status::ready);
  CHECK(result.get() == 7); // The connection is open.
  end(receiver);
}

TEST_CASE("a peer that sends too many actor handles is disconnected") {
  bare_peer subject;
  auto published = subject.accept();
  subject.add(message_from(bare_peer::placeholder), uint8_t{0});
  subject.repeat(link_broker::max_proxies + 1);
  CHECK(end_after_sending(subject, published) == "the peer sent too many actor handles");
}

TEST_CASE("a peer that relays monitors for too many processes is disconnected") {
  bare_peer subject;
  auto published = subject.accept();
  auto watched = subject.process.echo();
  subject.process.system.registry().put(watched.id(), caf::actor_cast<caf::strong_actor_ptr>(watched));
  subject.add({message_type::monitor_message, 0, 0, 0, 0, watched.id()},
              caf::make_node_id(bare_peer::placeholder, caf::node_id::default_data::host_id_type{{2}}),
              subject.process.system.node());
  subject.repeat(link_broker::max_proxies + 1);
  CHECK(end_after_sending(subject, published) == "the peer sent too many actor handles");
  end(watched);
}

TEST_CASE("a peer that reads nothing is disconnected when the send buffer is full") {
  bare_peer subject;
  auto published = subject.accept();
  caf::scoped_actor self{subject.process.system};
  self->monitor(published);
  auto large = hello_with(16u << 20);
  for (size_t sent = 0; sent <= link_socket::max_unsent_bytes + (32u << 20); sent += large.size_bytes())
    self->send(published, large);
  CHECK(reason_of_end(self) == "the peer reads too slowly, and the send buffer is full");
}

TEST_CASE("a host that acknowledges nothing is disconnected") {
  bare_peer subject{tcp_sockets()};
  auto published = subject.accept();
  caf::scoped_actor self{subject.process.system};
  self->monitor(published);
  self->send(published, std::string(64u << 20, 'x')); // More than the socket buffers hold.
  CHECK(reason_of_end(self) == "the peer's host acknowledged no bytes for 3 s");
}

TEST_CASE("a process that pauses receives everything, in order") {
  bare_peer subject;
  auto published = subject.accept();
  caf::scoped_actor self{subject.process.system};
  constexpr uint64_t count = 200;
  auto large = hello_with(300u << 10);
  for (uint64_t i = 0; i < count; ++i)
    self->send(published, large, i);
  for (uint64_t received = 0; received < count;)
    if (auto [frame, payload] = subject.receive(); payload.size() > large.size_bytes())
      CHECK(static_cast<uint8_t>(payload.back()) == received++);
}

TEST_CASE("unsent messages of users' roles are limited, and only messages of other senders overtake them") {
  bare_peer subject;
  auto published = subject.accept();
  caf::scoped_actor user{subject.process.system}, built_in{subject.process.system};
  for (int round = 0; round < 2; ++round) { // After the first round, the socket may still take a part of the queue.
    for (int i = 0; i < 20; ++i)
      user->send(published, std::string(1u << 20, 'x'));
    CHECK(text_of(ask<uint64_t>(user, published, uint64_t{1}).second).starts_with("the link has 16 MiB of unsent messages"));
  }
  user->send(published, hello_with(0));
  built_in->send(published, hello_with(0));
  CHECK(ask<uint64_t>(user, published, uint64_t{1}).second); // Waits until both hellos are queued.
  size_t bytes_before = 0;
  for (auto next = subject.receive(); next.first.source_actor != built_in->id(); next = subject.receive()) {
    CHECK(next.first.source_actor != user->id());
    bytes_before += next.second.size();
  }
  CHECK(bytes_before < max_unsent_bytes / 2);
}

TEST_CASE("a heartbeat overtakes the large value of the same sender, and a reminder does not") {
  bare_peer subject;
  auto published = subject.accept();
  caf::scoped_actor sender{subject.process.system};
  auto large = pvalue_of({1, 2, 3}, 1, {request_of(4, 5, {{"SET", "key", std::string(8'000'000, 'x')}})});
  sender->send(published, p2a_atom_v, large, uint64_t{1});
  sender->send(published, builder<schema::Reminder>{}.finish());
  sender->send(published, builder<schema::Heartbeat>{}.finish());
  auto bytes_before = [&, received = size_t{0}](const char* type) mutable {
    for (auto next = subject.receive(); !next.second.contains(type); next = subject.receive())
      received += next.second.size();
    return received;
  };
  CHECK(bytes_before("Heartbeat") < large.size_bytes() / 2);
  CHECK(bytes_before("Reminder") > large.size_bytes() - 2 * lane_turns::chunk_bytes);
}

} // namespace synod::link_broker_test
