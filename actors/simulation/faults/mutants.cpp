#include "synod/actors/simulation/faults/mutants.hpp"

#include "synod/actors/acceptor/acceptor_role.hpp"
#include "synod/actors/leader/leader_role.hpp"
#include "synod/actors/simulation/faults/rewriting.hpp"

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

role_definition hasty_leader() {
  auto role = leader_role();
  role.spawn = [](const role_context& context) -> caf::expected<caf::actor> {
    auto options = leader_options(context);
    auto& members = options.members.latest();
    auto votes = std::max<size_t>(1, members.quorum(phase::accept).needed() - 1);
    options.members = configurations{members.with_quorums(members.quorum(phase::promise).needed(), votes)};
    return caf::actor_cast<caf::actor>(context.environment->system().spawn<leader>(context.environment, options));
  };
  return role;
}

struct without_reported_votes {
  std::optional<caf::message> operator()(leader&, const caf::message& content, const caf::strong_actor_ptr&) {
    auto* p1b = part<message<schema::P1b>>(content);
    if (!p1b)
      return content;
    builder<schema::P1b> other{p1b->size_bytes() + 64};
    other.setRoot(**p1b);
    other.getRoot<schema::P1b>().initPvalues(0);
    return caf::make_message(other.finish());
  }
};

role_definition ignorant_leader() {
  auto role = leader_role();
  role.spawn = [](const role_context& context) -> caf::expected<caf::actor> {
    return caf::actor_cast<caf::actor>(context.environment->system().spawn<rewriting<leader, without_reported_votes>>(
      context.environment, leader_options(context)));
  };
  return role;
}

constexpr mutant_role all_mutant_roles[] = {
  {"forgets-ballot", "an acceptor forgets its ballot on restart", "A1", forgetful_acceptor, "replica-catches-up"},
  {"ignores-adopted", "a leader ignores the pvalues it adopted", "C2", ignorant_leader, "chosen-value-stays-chosen"},
  {"commander-minority", "a commander decides with one vote too few", "R1", hasty_leader, "first-write"},
};

} // namespace

std::span<const mutant_role> mutant_roles() {
  return all_mutant_roles;
}

} // namespace synod::simulation
