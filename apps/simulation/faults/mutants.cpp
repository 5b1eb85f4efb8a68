#include "synod/apps/simulation/faults/mutants.hpp"

#include "synod/actors/acceptor/acceptor_role.hpp"
#include "synod/actors/leader/leader_role.hpp"
#include "synod/apps/simulation/faults/rewriting.hpp"
#include "synod/apps/web_ui/steps/message_contents.hpp"

#include <algorithm>
#include <set>

namespace synod::simulation {

namespace {

role_definition forgetful_acceptor() {
  auto role = acceptor_role();
  role.spawn = [](const role_context& context) -> caf::expected<caf::actor> {
    auto before = acceptor_memory(context);
    if (!before)
      return before.error();
    before->promised = {};
    return caf::actor_cast<caf::actor>(
      context.environment->system().spawn<acceptor>(std::move(*before), acceptor_options(context), context.environment));
  };
  return role;
}

/// Delivers each p2b for a client's command a second time, as the vote of the next acceptor.
struct with_doubled_votes {
  std::optional<caf::message> operator()(leader& self, const caf::message& content, const caf::strong_actor_ptr& sender) {
    if (auto* proposal = part<message<schema::Pvalue>>(content, 1);
        proposal && !are_bugs_dormant && !steps::contents_of(content).commands.empty())
      slots.insert((*proposal)->getSlot());
    auto* p2b = part<message<schema::P2b>>(content);
    auto voted = p2b ? (*p2b)->getSlots() : capnp::List<uint64_t>::Reader{};
    if (std::none_of(voted.begin(), voted.end(), [this](auto slot) { return slots.contains(slot); }))
      return content;
    auto& acceptors = self.limits().members.latest().acceptors();
    auto next = std::upper_bound(acceptors.begin(), acceptors.end(), (*p2b)->getAcceptor());
    builder<schema::P2b> doubled;
    doubled->setAcceptor(next == acceptors.end() ? *acceptors.begin() : *next);
    doubled->setBallot((*p2b)->getBallot());
    doubled->setSlots((*p2b)->getSlots());
    doubled->setWallClock((*p2b)->getWallClock());
    self.leader::enqueue(caf::make_mailbox_element(sender, caf::make_message_id(), {}, content), nullptr);
    return caf::make_message(doubled.finish());
  }

  std::set<slot_number> slots; // with commands
};

/// The leader then fills these slots with no-ops, as if they were holes.
struct without_adopted_values {
  std::optional<caf::message> operator()(leader& /*self*/, const caf::message& content,
                                         const caf::strong_actor_ptr& /*sender*/) const {
    auto* result = part<adopted>(content);
    if (!result || are_bugs_dormant)
      return content;
    auto emptied = *result;
    for (auto& [slot, pvalue] : emptied.pvalues) {
      builder<schema::Pvalue> no_op;
      no_op->setBallot(pvalue->getBallot());
      no_op->setSlot(slot);
      no_op->setConfiguration(pvalue->getConfiguration());
      no_op->initValue();
      pvalue = no_op.finish();
    }
    return caf::make_message(std::move(emptied));
  }
};

template <class Filter>
role_definition leader_with() {
  auto role = leader_role();
  role.spawn = [](const role_context& context) -> caf::expected<caf::actor> {
    return caf::actor_cast<caf::actor>(
      context.environment->system().spawn<rewriting<leader, Filter>>(context.environment, leader_options(context)));
  };
  return role;
}

constexpr mutant_role all_mutant_roles[] = {
  {"forgets-ballot", "an acceptor forgets its ballot on restart", "A1", forgetful_acceptor, "replica-catches-up"},
  {"ignores-adopted", "a leader ignores the pvalues it adopted", "C2", leader_with<without_adopted_values>,
   "chosen-value-stays-chosen"},
  {"commander-minority", "a commander counts each vote twice", "majority", leader_with<with_doubled_votes>, "first-write"},
};

} // namespace

std::span<const mutant_role> mutant_roles() {
  return all_mutant_roles;
}

} // namespace synod::simulation
