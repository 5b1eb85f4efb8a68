// Uses only the stable interface, as a user's interceptor would.
#include "synod/apps/library/roles/relay.hpp"

#include "synod/apps/library/roles/role_of.hpp"

#include <numeric>

namespace synod {

namespace {

/// The nodes form a ring in the order of their ids. A value travels along it from the leader, whichever node that is.
class relay_role : public interceptor<> {
  void on_send(paxos_message sent) override {
    if (sent.what() == paxos_message::p2a && has_large_command(sent)) // Later values must not overtake this one.
      relays_until_ = clock().now() + std::chrono::seconds{1};
    if (clock().now() < relays_until_)
      on_relay(sent);
    else
      pass(sent);
  }

  void on_relay(paxos_message relayed) override {
    auto place = [&](node_id node) { return node - relayed.from(); }; // The subtraction wraps around.
    auto later = relays();
    std::erase_if(later, [&](node_id node) { return place(node) <= place(own_id()); });
    if (later.empty()) // The end of the ring serves the nodes that it has avoided.
      pass(relayed);
    else
      pass_through(std::ranges::min(later, {}, place), relayed);
  }

  /// A large batch of small commands shows that the CPU limits the writes, and each hop would cost more of it.
  bool has_large_command(const paxos_message& p2a) {
    if (p2a.bytes() < min_bytes_ || examined_ == std::pair{p2a.under(), p2a.slots()})
      return false;
    examined_ = {p2a.under(), p2a.slots()};
    auto is_large = [this](auto& command) {
      return std::transform_reduce(command.words.begin(), command.words.end(), size_t{0}, std::plus{}, std::ranges::size)
             >= min_bytes_;
    };
    return min_bytes_ == 0 || std::ranges::any_of(p2a.value().commands, is_large);
  }

  std::pair<ballot, std::vector<uint64_t>> examined_; // The leader sends the same value to each acceptor.
  size_t min_bytes_ = options().bytes("min-size");
  caf::actor_clock::time_point relays_until_;
};

} // namespace

registry with_relay(registry known) {
  known.add(role_of<relay_role>("relay", "passes large values from node to node, so that the leader sends each only once")
              .option({"min-size", option_spec::kind::bytes, "16KiB",
                       "a batch with a command of this size takes the relays, and so do all batches of the next second"}));
  return known;
}

} // namespace synod
