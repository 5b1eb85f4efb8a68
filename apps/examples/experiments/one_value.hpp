// Paxos for one value, the Synod protocol. Uses none of the built-in roles. The voters and their disks must stay the same.
#pragma once

#include <synod/role.hpp>

#include <set>

/// The state of a voter, which is also its p1b and its p2b.
struct memory {
  synod::ballot promised;
  synod::ballot accepted;
  std::optional<std::string> value;
};
auto inspect(auto& f, memory& x) {
  return f(x.promised, x.accepted, x.value);
}

/// A p1a has only a ballot, and a p2a has a value too.
using voter_actor = caf::typed_actor<caf::replies_to<synod::ballot, std::optional<std::string>>::with<memory>>;

struct voter : synod::role<voter_actor> {
  synod::stored<memory> known{*this, "memory"};

  behavior_type make_behavior() override {
    return {[this](synod::ballot ballot, const std::optional<std::string>& value) {
      auto next = known.value();
      next.promised = std::max(next.promised, ballot); // A1
      if (value && ballot == next.promised)            // A2
        next = {ballot, ballot, value};
      auto reply = make_response_promise<memory>();
      known.set(next, [next, reply]() mutable { reply.deliver(next); });
      return reply;
    }};
  }

  void describe(synod::status_entries& to) const override {
    auto& [promised, accepted, value] = known.value();
    to.text("promised", ballot_name(promised), "refuses all lower ballots")
      .text("accepted", value ? *value + " under " + ballot_name(accepted) : "nothing", "its latest vote");
  }
};

/// Proposes the name of its node, under one ballot after the other.
struct proposer : synod::role<> {
  synod::stored<uint64_t> round{*this, "round"}; // C1: a restart must not repeat a ballot.
  std::set<std::string> chosen;
  std::map<synod::node_id, synod::ballot> promises; // for the simulator's check

  void on_start() override {
    after(std::chrono::milliseconds(random() % 500), [this] { on_start(); });
    synod::ballot ballot{round.value() + 1, own_id()};
    round.set(ballot.round, [=, this] {
      ask(ballot, std::nullopt, "promises", [=, this](const memory& pmax) {
        ask(ballot, pmax.value.value_or(node_name()), "votes", [this](const memory& vote) { // C2
          if (chosen.insert(*vote.value).second)
            log().info("proposer: the value {} is chosen", *vote.value);
        });
      });
    });
  }

  /// Runs one phase with a random quorum. When all its voters agree, calls `then` with the reply that has accepted the highest
  /// ballot.
  void ask(synod::ballot ballot, const std::optional<std::string>& value, const char* quorum,
           const std::function<void(const memory&)>& then) {
    auto replies = std::make_shared<std::vector<memory>>();
    auto on_reply = [=, this](synod::node_id from, const memory& reply) {
      promises[from] = reply.promised;
      if (reply.promised.round > round.value())
        round.set(reply.promised.round);
      if (reply.promised != ballot)
        return; // preempted
      replies->push_back(reply);
      if (std::ssize(*replies) == options().number(quorum))
        then(std::ranges::max(*replies, {}, &memory::accepted));
    };
    auto voters = peers<voter_actor>();
    while (std::ssize(voters) > options().number(quorum))
      voters.erase(voters.begin() + static_cast<long>(random() % voters.size()));
    for (auto& to : voters)
      request(to.handle, std::chrono::seconds{1}, ballot, value)
        .then([on_reply, from = to.node](const memory& reply) { on_reply(from, reply); }, [](const caf::error&) {});
  }
};
