// Ballots, slots and node ids as values.
#pragma once

#include "synod/messages/paxos.capnp.h"

#include <algorithm>
#include <compare>
#include <cstdint>
#include <string>

namespace synod {

/// Identifies a node in messages and ballots. A node draws its id when it gets a new data directory, so an id is never reused.
using node_id = uint32_t;

/// Index, from 1, of one position in the sequence of batches.
using slot_number = uint64_t;

/// <round, leader, incarnation>, ordered lexicographically. The default value is the paper's bottom, below all other ballots.
struct ballot {
  uint64_t round = 0;
  node_id leader = 0;       ///< the leader's node
  uint32_t incarnation = 0; ///< counts the starts of that node, from 1

  auto operator<=>(const ballot&) const = default;
};

/// Lets a ballot travel in the messages of users' roles.
template <class Inspector>
auto inspect(Inspector& visit, ballot& value) {
  return visit(value.round, value.leader, value.incarnation);
}

/// Messages with a higher round are ignored, so that the next round cannot overflow. Elections never reach this limit.
constexpr uint64_t max_round = uint64_t{1} << 62;

inline ballot ballot_of(schema::Ballot::Reader source) {
  return {source.getRound(), source.getLeader(), source.getIncarnation()};
}

inline void write(ballot source, schema::Ballot::Builder target) {
  target.setRound(source.round);
  target.setLeader(source.leader);
  target.setIncarnation(source.incarnation);
}

inline std::string to_string(ballot value) {
  return "<" + std::to_string(value.round) + "," + std::to_string(value.leader) + "." + std::to_string(value.incarnation) + ">";
}

/// Bounds the votes that a damaged log may have lost (D1). The default value means that no vote is lost.
struct doubt {
  ballot max_ballot;
  slot_number max_slot = 0;

  explicit operator bool() const { return max_slot != 0; }
  bool operator==(const doubt&) const = default;
  /// Returns whether a lost vote for `slot` may have a higher ballot than `known`.
  bool may_hide(slot_number slot, ballot known) const { return slot <= max_slot && known < max_ballot; }
  void merge(const doubt& other) { *this = {std::max(max_ballot, other.max_ballot), std::max(max_slot, other.max_slot)}; }
};

inline doubt doubt_of(schema::Doubt::Reader source) {
  return {ballot_of(source.getBallot()), source.getSlot()};
}

inline void write(const doubt& source, schema::Doubt::Builder target) {
  write(source.max_ballot, target.initBallot());
  target.setSlot(source.max_slot);
}

} // namespace synod
