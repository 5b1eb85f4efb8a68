#include "synod/actors/leader/failure_detector.hpp"

#include <algorithm>
#include <utility>

namespace synod {

namespace {

constexpr double timeout_growth = 1.5;                 // when preempted
constexpr std::chrono::milliseconds timeout_shrink{1}; // per decision

// In this time without conflicts, the excess over the smallest timeout falls to about a third.
constexpr std::chrono::milliseconds timeout_decay_time{60'000};

// Nodes retry a connection after at most 1.5 s.
constexpr std::chrono::milliseconds time_to_connect{2000};
// A flood of strangers can delay a handshake for seconds. This limit applies while another leader confirms the watched one.
constexpr std::chrono::milliseconds max_time_to_connect{10'000};

} // namespace

failure_detector::failure_detector(node_id self, limits timing, uint64_t seed)
  : self_{self}, limits_{timing}, random_{static_cast<std::minstd_rand::result_type>(seed)}, timeout_{timing.min_timeout} {}

void failure_detector::start(bool first, time_point now) {
  first_ = first;
  started_ = last_alive_ = now;
  connect_deadline_ = now + time_to_connect;
  jittered_timeout_ = first ? milliseconds{0} : timeout_ + jitter();
}

bool failure_detector::watched_is_alive(time_point now) const {
  return watched_ && !connection_lost_ && now - last_alive_ < 3 * limits_.ping_interval;
}

void failure_detector::on_local_pause(milliseconds length, time_point now) {
  last_alive_ = std::min(last_alive_ + length, now);
  if (early_deadline_)
    *early_deadline_ += length;
}

bool failure_detector::timed_out(time_point now) const {
  auto never_connected = watched_ && watched_->leader != self_ && !ever_connected_.contains(watched_->leader);
  if (never_connected && now < connect_deadline_)
    return false;
  if (now < first_pong_deadline_ && (watched_ || !first_))
    return false;
  return now - last_alive_ >= jittered_timeout_ || is_leader_lost(now);
}

void failure_detector::preempted(ballot by, time_point now) {
  last_growth_ = {by, timeout_};
  auto grown = static_cast<int64_t>(static_cast<double>(timeout_.count()) * timeout_growth);
  timeout_ = std::min(limits_.max_timeout, milliseconds{grown});
  watch(by, now);
  if (by.leader == self_)
    jittered_timeout_ = milliseconds{0}; // The ballot is from an earlier incarnation of this leader, so waiting is pointless.
}

void failure_detector::on_higher_ballot(ballot reported, time_point now) {
  if (!watched_ || reported > *watched_)
    watch(reported, now);
}

void failure_detector::watch(ballot active, time_point now) {
  if (!watched_ || active > *watched_)
    watched_ = active;
  last_alive_ = now;
  jittered_timeout_ = timeout_ + jitter();
  clear_suspicion();
  relay_.reset();
  relay_asked_ = false;
}

void failure_detector::on_pong(schema::Pong::Reader pong, const node_set& connected, time_point now) {
  auto reported = ballot_of(pong.getBallot());
  if (watched_ && reported == *watched_ && pong.getNode() != watched_->leader)
    pong.getHasLeaderContact() ? note_relay(pong.getNode(), now) : note_suspicion(pong.getNode(), connected, now);
  auto higher = reported != ballot{} && (!watched_ || reported > *watched_);
  if (pong.getActive() && reported.leader == pong.getNode() && (higher || reported == watched_)) {
    ever_connected_.insert(reported.leader);
    watch(reported, now);
  } else if (higher && reported.leader != self_) {
    watched_ = reported; // An indirect report does not restart the timeout.
    clear_suspicion();
    // A candidate may win before the next ping. Without time for that pong, a second election would follow the first.
    if (reported.leader == pong.getNode())
      jittered_timeout_ =
        std::max(jittered_timeout_, std::chrono::ceil<milliseconds>(now - last_alive_) + 2 * limits_.ping_interval);
  }
}

void failure_detector::note_relay(node_id node, time_point now) {
  relay_ = node;
  connect_deadline_ = std::max(connect_deadline_, std::min(now + timeout_, started_ + max_time_to_connect));
  suspecting_.clear();
  early_deadline_.reset();
}

void failure_detector::note_suspicion(node_id node, const node_set& connected, time_point now) {
  if (relay_ == node)
    relay_.reset();
  if (!connection_lost_)
    return;
  suspecting_.insert(node);
  auto all = std::all_of(connected.begin(), connected.end(), [this](auto other) { return suspecting_.contains(other); });
  auto rank = std::count_if(connected.begin(), connected.end(), [this](auto other) { return other < self_; });
  if (all && !early_deadline_)
    early_deadline_ = now + rank * limits_.ping_interval;
}

void failure_detector::on_decisions(uint64_t count) {
  auto max_steps = static_cast<uint64_t>((timeout_ - limits_.min_timeout).count());
  timeout_ -= timeout_shrink * static_cast<int64_t>(std::min(count, max_steps));
}

void failure_detector::on_planned(ballot by) {
  if (last_growth_.first == by && by != ballot{})
    timeout_ = std::min(timeout_, std::exchange(last_growth_, {}).second);
}

void failure_detector::on_quiet_time(milliseconds elapsed) {
  auto surplus = timeout_ - limits_.min_timeout;
  timeout_ -= std::min(surplus, std::max(milliseconds{1}, surplus * elapsed.count() / timeout_decay_time.count()));
}

bool failure_detector::on_disconnected(node_id node) {
  if (!watched_ || node != watched_->leader)
    return false;
  connection_lost_ = true;
  return true;
}

void failure_detector::on_connected(node_id node, time_point now) {
  if (ever_connected_.insert(node))
    first_pong_deadline_ = now + limits_.min_timeout;
  if (watched_ && node == watched_->leader)
    clear_suspicion();
}

void failure_detector::clear_suspicion() {
  connection_lost_ = false;
  suspecting_.clear();
  early_deadline_.reset();
}

std::optional<node_id> failure_detector::take_relay(const node_set& connected, time_point now) {
  auto relay = std::exchange(relay_, std::nullopt);
  if (!relay || relay_asked_ || !connected.contains(*relay))
    return std::nullopt;
  relay_asked_ = true;
  // The timeout may have expired long ago, for example during the time to connect. The relay's time starts only now.
  jittered_timeout_ = std::chrono::ceil<milliseconds>(now - last_alive_) + timeout_ + jitter();
  early_deadline_.reset();
  return relay;
}

bool failure_detector::take_doubted_relay(node_id node) {
  return connection_lost_ && relay_ == node && std::exchange(relay_, std::nullopt);
}

uint64_t failure_detector::next_round(uint64_t last_round) {
  relay_asked_ = false;
  return std::max(last_round, watched_ ? watched_->round : 0) + 1;
}

failure_detector::milliseconds failure_detector::jitter() {
  return milliseconds{std::uniform_int_distribution<int64_t>{0, timeout_.count() / 2}(random_)};
}

} // namespace synod
