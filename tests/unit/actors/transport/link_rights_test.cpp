#include "synod/actors/transport/link_rights.hpp"

#include "actors/transport/processes.hpp"

namespace synod::link_rights_test {

namespace {

using namespace synod::test;

message<schema::Hello> hello_of(const char* node) {
  builder<schema::Hello> built;
  built->setNode(node);
  return built.finish();
}

/// Returns whether a request reaches an actor over a link whose certificate has proved that node.
bool is_delivered(const std::optional<std::string>& certified_node, auto... content) {
  test_process from, to;
  auto receiver = to.system.spawn([](caf::event_based_actor* self) -> caf::behavior {
    self->set_default_handler([](auto*, auto&) -> caf::result<caf::message> { return caf::make_message(uint64_t{1}); });
    return {[](tick_atom) {}};
  });
  auto [one, other] = local_sockets();
  auto connected = std::make_shared<std::promise<caf::strong_actor_ptr>>();
  remote_link::connect(from.system, {one}, [connected](auto& found) { connected->set_value(found); });
  remote_link::accept(to.system, {.socket = other, .certified_node = certified_node},
                      caf::actor_cast<caf::strong_actor_ptr>(receiver));
  caf::scoped_actor self{from.system};
  auto reply = ask<uint64_t>(self, caf::actor_cast<caf::actor>(connected->get_future().get()), content...).first;
  end(receiver);
  return reply == 1;
}

} // namespace

TEST_CASE("a node's certificate permits only its own hello") {
  CHECK(is_delivered("b", hello_of("b")));
  CHECK_FALSE(is_delivered("b", hello_of("c")));
  CHECK(is_delivered(std::nullopt, hello_of("c")));
}

TEST_CASE("a client's certificate permits requests, but no message of a node") {
  auto p2a = [](const char* node) { return is_delivered(node, p2a_atom_v, builder<schema::Pvalue>{}.finish(), uint64_t{1}); };
  CHECK(p2a("b"));
  CHECK_FALSE(p2a(""));
  CHECK_FALSE(is_delivered("", hello_of("")));
  CHECK_FALSE(is_delivered("", peers_atom_v));
  CHECK(is_delivered("", status_atom_v));
  CHECK(is_delivered("", builder<schema::Request>{}.finish()));
}

} // namespace synod::link_rights_test
