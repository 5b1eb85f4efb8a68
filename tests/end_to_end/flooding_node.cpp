// synod-node with a role that sends 1 GiB to its peer on every other node, much faster than a slow network can carry it.
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/apps/library/embedding/run.hpp"
#include "synod/apps/store/with_gateway.hpp"
#include "synod/apps/store/with_store.hpp"
#include "synod/messages/status.hpp"

namespace {

class flooder : public caf::event_based_actor {
public:
  flooder(caf::actor_config& config, synod::node_id own) : event_based_actor{config}, own_{own} {}

  caf::behavior make_behavior() override {
    return {
      [this](const synod::peer& change) {
        if (change.role == "flooder" && change.node != own_)
          others_[change.node] = caf::actor_cast<caf::actor>(change.handle);
      },
      [this](synod::status_atom) {
        if (++status_requests_ == 2) // The node sends the first one when it starts, the test sends the second one.
          flood();
        return synod::role_status("flooder", {{"sent", sent_}, {"received", received_}});
      },
      [this](synod::tick_atom) { flood(); },
      [this](const std::string& bytes) { received_ += static_cast<int64_t>(bytes.size()); },
    };
  }

private:
  void flood() {
    for (auto& [node, other] : others_)
      send(other, block_);
    if ((sent_ += block_bytes) < 1 << 30)
      delayed_send(this, std::chrono::milliseconds{40}, synod::tick_atom_v);
  }

  static constexpr int64_t block_bytes = 4 << 20;

  synod::node_id own_;
  std::map<synod::node_id, caf::actor> others_;
  caf::message block_ = caf::make_message(std::string(block_bytes, 'x'));
  int64_t status_requests_ = 0, sent_ = 0, received_ = 0;
};

} // namespace

int main(int argc, char** argv) {
  auto known = synod::with_gateway(synod::with_store());
  known.add(synod::role_definition{
    "flooder", "", {}, [](auto& context) { return synod::spawn_role<flooder>(context, context.self.node); }});
  return synod::run_node(known, argc, argv);
}
