#include "synod/apps/store/gateway/master_choice.hpp"

#include "synod/messages/facts.hpp"

#include <algorithm>
#include <utility>

namespace synod {

// -- events ---------------------------------------------------------------------

void master_choice::on_health(schema::Health::Reader health, bool uses_remote_replica) {
  auto still_serves =
    !health.getIsCutOff() && health.getUnreadyReason().size() == 0 && (health.getIsStopping() || uses_remote_replica);
  auto stays = health.getIsBusy() || (is_master() && still_serves);
  is_candidate_ = !has_handed_over_ && (why_unready(health).empty() || (is_candidate_ && stays));
  disks_stop_writes_ = health.getHasMajority() && health.getVoters().size() < health.getAcceptQuorum();
  if (health.getLastLeader() != 0)
    leader_ = health.getLastLeader();
  if (health.hasRound())
    count_round(health.getRound());
  fill_vacancy();
}

void master_choice::count_round(schema::ProbeRound::Reader round) {
  max_silent_rounds_ = round.getMaxSilentRounds();
  for (auto& [node, other] : others_) {
    other.silent_rounds = lists_node(round.getActiveNodes(), node) ? 0 : other.silent_rounds + 1;
    other.session_rounds += other.session != 0;
  }
  note_master_session();
  ++vacant_rounds_;
  // Without a majority, this node may have lost its own links. A master that others still trust has lost only one.
  if (vanished_ && (!round.getCountsSilence() || (++vanished_->rounds > grace_rounds && !is_vacant())))
    vanished_.reset();
}

void master_choice::on_report(node_id from, const report& content) {
  constexpr uint64_t max_term = UINT64_MAX / 2; // A term that overflows would never be replaced.
  others_[from] = {content, 0, others_[from].session_rounds};
  if (content.latest && content.latest->term < max_term)
    adopt(*content.latest);
  if (is_master() && latest_->term == 1 && content.latest && content.latest->master.node == self_.node)
    latest_->term = 2; // The first appointment is confirmed, so a rival one must lose.
  if (latest_ && latest_->master.node == from) {
    vanished_.reset();
    latest_->master = content.as_candidate.value_or(latest_->master); // A restart may change the address.
  }
  note_master_session();
  fill_vacancy();
}

void master_choice::on_disconnect(node_id other) {
  auto removed = others_.extract(other);
  if (removed && removed.mapped().is_audible() && latest_ && latest_->master.node == other)
    vanished_ = {leader_};
  fill_vacancy();
}

void master_choice::on_session_owners(schema::SessionOwners::Reader owners) {
  session_owners_.emplace();
  for (auto node : owners.getNodes())
    session_owners_->insert(node);
  owners_slot_ = owners.getSlotOut();
  if (owners.getLeader() != 0) // All gateways then choose the same successor, even if their Health is older.
    leader_ = owners.getLeader();
  fill_vacancy();
}

void master_choice::hand_over() {
  has_handed_over_ = true;
  is_candidate_ = false;
  if (is_master())
    appoint_successor(latest_->term + 1);
}

// -- appointments ---------------------------------------------------------------

/// A restarted master opens its session before it is ready. Its new clients would lose their connections with that session.
void master_choice::note_master_session() {
  auto* master = latest_ ? find(latest_->master.node) : nullptr;
  if (master && master->session != 0 && (master->as_candidate || master->session_rounds > grace_rounds))
    master_session_ = master->session;
}

/// Between equal terms, the lower id wins.
void master_choice::adopt(const appointment& next) {
  if (latest_ && std::pair{next.term, latest_->master.node} <= std::pair{latest_->term, next.master.node})
    return;
  if (!latest_ || latest_->master.node != next.master.node)
    master_session_ = 0;
  latest_ = next;
  note_master_session();
  if (is_master())
    latest_->master = self_;
  vanished_.reset();
  vacant_rounds_ = 0;
  session_owners_.reset();
}

/// The first term is 1, so that a gateway which has missed all others replaces no confirmed master. A later term is a slot, so
/// that an appointment which never left its node loses against the next one.
void master_choice::fill_vacancy() {
  if (!is_vacant()) {
    vacant_rounds_ = 0;
    session_owners_.reset();
  } else if (latest_ ? is_master_fenced() : can_appoint_first()) {
    appoint_successor(latest_ ? std::max(latest_->term + 1, session_owners_ ? owners_slot_ : 0) : 1);
  }
}

void master_choice::appoint_successor(uint64_t term) {
  if (auto* next = successor(); next && !(latest_ && latest_->master.node == next->node))
    adopt({term, *next});
}

/// Returns the candidate on the leader's node, which saves writes a round trip, or else the one with the lowest id, or null.
const master_choice::candidate* master_choice::successor() const {
  const candidate* best = is_candidate_ ? &self_ : nullptr;
  auto rank = [this](node_id node) { return node == leader_ ? 0 : node; };
  for (auto& [node, other] : others_)
    if (other.as_candidate && other.is_audible() && (!best || rank(node) < rank(best->node)))
      best = &*other.as_candidate;
  return best;
}

// -- judging --------------------------------------------------------------------

const master_choice::other_gateway* master_choice::find(node_id node) const {
  auto found = others_.find(node);
  return found == others_.end() ? nullptr : &found->second;
}

bool master_choice::trusts_master() const {
  if (is_master())
    return is_candidate_;
  auto* master = latest_ ? find(latest_->master.node) : nullptr;
  return master && master->is_audible() && master->as_candidate;
}

/// Returns whether this gateway looks for a master. One cut link causes no vacancy, because a third gateway trusts the master.
bool master_choice::is_vacant() const {
  auto trusts = [](auto& entry) { return entry.second.is_audible() && entry.second.latest && entry.second.trusts_master; };
  return is_candidate_ && !trusts_master() && std::ranges::none_of(others_, trusts);
}

/// Sessions without a known owner do not count, because a restart of all nodes leaves such sessions for 2 s.
bool master_choice::can_appoint_first() const {
  if (vacant_rounds_ > max_silent_rounds_) // An owner may be unreachable.
    return true;
  if (!session_owners_)
    return false;
  auto has_reported = [this](node_id node) { return node == 0 || node == self_.node || others_.contains(node); };
  auto* leading = find(leader_);
  auto awaits_leader = leader_ == 0 || (leading && !leading->as_candidate);
  return std::ranges::all_of(*session_owners_, has_reported) && (!awaits_leader || vacant_rounds_ >= grace_rounds);
}

/// Returns whether the commands on the master's connections can no longer take effect.
bool master_choice::is_master_fenced() const {
  if (session_owners_ && !session_owners_->contains(latest_->master.node) && !session_owners_->contains(0))
    return true;
  // Readers need a master although full disks prevent the closing.
  return disks_stop_writes_ && vacant_rounds_ > 2 * max_silent_rounds_;
}

/// Also true while a restarted master is not ready. Requires an appointment.
bool master_choice::has_master_resigned() const {
  auto* master = find(latest_->master.node);
  return master && master->is_audible() && !master->as_candidate;
}

/// A closed link proves nothing, so this needs a second sign: another gateway that distrusts the master, or an election that
/// has followed at once. Requires a vacancy.
bool master_choice::has_master_ended() const {
  auto is_witness = [](auto& entry) { return entry.second.is_audible() && entry.second.latest; };
  if (!vanished_)
    return false;
  auto was_deposed =
    vanished_->leader == latest_->master.node && leader_ != vanished_->leader && vanished_->rounds <= grace_rounds;
  return was_deposed || std::ranges::any_of(others_, is_witness);
}

/// Returns the master if its session should be closed without waiting for a silence, or else 0.
node_id master_choice::evicted() const {
  if (!latest_ || !is_vacant())
    return 0;
  auto cannot_serve = has_master_resigned() && vacant_rounds_ >= grace_rounds;
  if (cannot_serve && master_session_ == 0 && find(latest_->master.node)->session != 0) // The session is still new.
    return 0;
  return cannot_serve || has_master_ended() ? latest_->master.node : 0;
}

std::vector<master_choice::candidate> master_choice::others() const {
  std::vector<candidate> all;
  for (auto& [node, other] : others_)
    if (other.as_candidate && other.silent_rounds <= max_silent_rounds_)
      all.push_back(*other.as_candidate);
  return all;
}

// -- output ---------------------------------------------------------------------

void master_choice::write(schema::GatewayFacts::Builder facts) const {
  facts.setCanBeMaster(is_candidate_);
  facts.setTrustsMaster(trusts_master());
  facts.setSession(session_);
  auto appointed = facts.initAppointment();
  if (!latest_)
    return;
  appointed.setTerm(latest_->term);
  appointed.setNode(latest_->master.node);
  appointed.setHost(latest_->master.address.host);
  appointed.setPort(latest_->master.address.port);
}

void master_choice::write(schema::Alive::Builder alive) const {
  alive.setWantsOwners(is_vacant());
  alive.setEvicted(evicted());
  alive.setEvictedSession(evicted() != 0 ? master_session_ : 0);
}

bool master_choice::take_news() {
  std::tuple present{
    latest_ ? latest_->term : 0, latest_ ? latest_->master.node : 0, is_candidate_, trusts_master(), is_vacant(), evicted(),
    is_master() ? session_ : 0};
  return std::exchange(reported_, present) != present;
}

std::optional<master_choice::change> master_choice::take_change() {
  auto* present = is_candidate_ && latest_ ? &latest_->master : nullptr;
  auto before = std::exchange(announced_, present ? std::optional{*present} : std::nullopt);
  if (!before || !present || before->node == present->node || before->node == self_.node)
    return std::nullopt;
  return change{before->address, present->address};
}

} // namespace synod
