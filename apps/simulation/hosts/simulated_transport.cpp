#include "synod/apps/simulation/hosts/simulated_transport.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"

namespace synod::simulation {

namespace {

constexpr int handshake_round_trips = 3; // TCP, TLS, and CAF's handshake

/// Behaves like the connector of the real transport (actors/transport/connector.hpp), with its delays and errors.
class simulated_connector : public caf::monitorable_actor {
public:
  simulated_connector(caf::actor_config& config, run_context& context, simulated_host& own, std::string expected)
    : caf::monitorable_actor{config}, context_{context}, own_{own}, start_{own.starts()}, expected_{std::move(expected)} {}

  void enqueue(caf::mailbox_element_ptr element, caf::execution_unit*) override {
    auto content = element->move_content_to_message();
    if (!content.match_elements<caf::connect_atom, std::string, uint16_t>())
      return; // An exit message.
    request asked{{content.get_as<std::string>(1), content.get_as<uint16_t>(2)}, element->sender, element->mid.response_id()};
    if (other_ && !network::is_gone(other_) && to_string(asked.where) == to_string(where_))
      return reply_after(duration{0}, asked, caf::make_message(other_));
    network::close_of(std::exchange(other_, nullptr));
    auto* target = host_at(asked.where);
    auto pause = target ? handshake_round_trips * round_trip_to(*target) : duration{std::chrono::milliseconds{1}};
    context_.time.after(pause, [this, keep = caf::strong_actor_ptr{ctrl()}, asked] { finish(asked); });
  }

private:
  struct request {
    endpoint where;
    caf::strong_actor_ptr from;
    caf::message_id id;
  };

  simulated_host* host_at(const endpoint& where) const {
    auto found = std::find_if(context_.hosts.begin(), context_.hosts.end(), [&](auto* host) { return host->listens_at(where); });
    return found == context_.hosts.end() || *found == &own_ ? nullptr : *found;
  }

  duration round_trip_to(const simulated_host& target) const {
    auto &there = context_.net->between(own_.index(), target.index()),
         &back = context_.net->between(target.index(), own_.index());
    return there.latency + there.extra + back.latency + back.extra;
  }

  void finish(const request& asked) {
    if (!own_.alive() || own_.starts() != start_)
      return;
    auto* target = host_at(asked.where);
    auto unreachable = caf::make_message(caf::error{caf::sec::cannot_connect_to_node});
    if (!target)
      return reply_after(duration{0}, asked, unreachable);
    if (!context_.net->passes(own_.index(), target->index()) || target->is_paused())
      return reply_after(target->is_paused() ? handshake_limit : connect_limit, asked, unreachable);
    if (!expected_.empty() && target->node_name() != expected_)
      return reply_after(duration{0}, asked, caf::make_message(invalid_input("it is node '" + target->node_name() + "'")));
    where_ = asked.where;
    other_ = context_.net->connect(own_.index(), target->index(), target->roles().back().handle);
    reply_after(duration{0}, asked, caf::make_message(other_));
  }

  void reply_after(duration pause, const request& asked, caf::message reply) {
    context_.time.after(pause, [asked, reply = std::move(reply)] { asked.from->enqueue(nullptr, asked.id, reply, nullptr); });
  }

  run_context& context_;
  simulated_host& own_;
  uint32_t start_;
  std::string expected_;
  endpoint where_;
  caf::strong_actor_ptr other_;
};

} // namespace

link_table::transport transport_of(run_context& context, simulated_host& own) {
  auto make_connector = [&context, &own](const std::string& peer) {
    auto& system = context.time.system();
    caf::actor_config config;
    return caf::actor_cast<connector_actor>(caf::make_actor<simulated_connector, caf::actor>(
      system.next_actor_id(), system.node(), &system, config, context, own, peer));
  };
  return {make_connector, network::close_of, network::is_gone, network::silence_of};
}

} // namespace synod::simulation
