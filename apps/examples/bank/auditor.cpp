#include "auditor.hpp"

#include <synod/actors/library/role_of.hpp>
#include <synod/actors/role/peers.hpp>
#include <synod/messages/batch.hpp>
#include <synod/messages/roles.hpp>
#include <synod/messages/status.hpp>

#include <map>

namespace bank {

namespace {

using auditor_actor = synod::role_actor::extend<caf::reacts_to<synod::decision_atom, synod::message<synod::schema::Pvalue>,
                                                               uint64_t>, // from the followed replicas
                                                caf::reacts_to<synod::tick_atom>>;

constexpr uint64_t window_bytes = 4u << 20; // in flight from each replica
constexpr std::chrono::milliseconds tick_interval{50};

/// Follows every replica and compares, slot by slot, what they performed.
class auditor : public auditor_actor::base {
public:
  auditor(caf::actor_config& config, const synod::role_context& context)
    : auditor_actor::base{config}, window_{static_cast<uint64_t>(context.options.number("window"))} {}

  behavior_type make_behavior() override {
    delayed_send(this, tick_interval, synod::tick_atom_v);
    return {
      [this](const synod::peer& change) { on_peer(change); },
      [this](synod::status_atom) { return status(); },
      [this](synod::decision_atom, const synod::message<synod::schema::Pvalue>& decided, uint64_t ack_offset) {
        acks_.note(current_sender(), ack_offset);
        on_decision(decided);
      },
      [this](synod::tick_atom) {
        delayed_send(this, tick_interval, synod::tick_atom_v);
        send_acks();
      },
    };
  }

  void on_exit() override {
    replicas_.clear();
    acks_.take();
  }

private:
  void on_peer(const synod::peer& change) {
    if (change.role != "replica" || !change.handle)
      return;
    auto replica = caf::actor_cast<synod::replica_actor>(change.handle);
    replicas_[change.node] = replica;
    send(replica, synod::follow_atom_v, window_bytes);
  }

  /// Flow control: a replica sends more decisions after an acknowledgement.
  void send_acks() { synod::send_acks(*this, acks_, 0); }

  void on_decision(const synod::message<synod::schema::Pvalue>& decided) {
    if (acks_.urgent())
      send_acks();
    ++decisions_;
    auto value = synod::fingerprint(decided->getValue());
    auto [known, fresh] = values_.try_emplace(decided->getSlot(), value);
    if (!fresh) {
      ++compared_;
      disagreements_ += known->second != value;
    }
    while (values_.size() > window_)
      values_.erase(values_.begin());
  }

  synod::message<synod::schema::RoleStatus> status() const {
    synod::status_entries all;
    all.counter("decisions", decisions_, "Decisions that the replicas have reported")
      .counter("compared", compared_, "Decisions that were compared with another replica's")
      .counter("disagreements", disagreements_, "Slots for which two replicas have reported different values")
      .problem("replicas-disagree", disagreements_ > 0,
               "the auditor of this node has seen two values for one slot; stop the cluster");
    return synod::role_status("auditor", all);
  }

  uint64_t window_;
  std::map<synod::node_id, synod::replica_actor> replicas_;
  synod::pending_acks acks_;
  std::map<synod::slot_number, uint64_t> values_; // the hash of each recent decision
  uint64_t decisions_ = 0;
  uint64_t compared_ = 0;
  uint64_t disagreements_ = 0;
};

} // namespace

synod::role_definition auditor_role() {
  using kind = synod::option_spec::kind;
  return synod::role_of<auditor>("auditor", "checks that replicas agree",
                                 {{"window", kind::number, "4096", "slots remembered", 16, 65536}});
}

} // namespace bank
