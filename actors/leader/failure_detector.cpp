#include "synod/actors/leader/failure_detector.hpp"

#include <algorithm>
#include <utility>

namespace synod {

namespace {

constexpr double timeout_growth = 1.5;                 // when preempted
constexpr std::chrono::milliseconds timeout_shrink{1}; // per decision

// In this time without conflicts, the excess over the smallest timeout falls to about a third.
constexpr std::chrono::milliseconds timeout_decay_time{60'000};

} // namespace

failure_detector::failure_detector(node_id self, timing times, uint64_t seed)
  : self_{self}, times_{times}, random_{static_cast<std::minstd_rand::result_type>(seed)}, timeout_{times.min_timeout} {}

void failure_detector::start(bool first, time_point now) {
  last_contact_ = now;
  deadline_ = first ? now : now + timeout_ + jitter();
}

void failure_detector::preempted(ballot by, time_point now) {
  last_growth_ = {by, timeout_};
  auto grown = static_cast<int64_t>(static_cast<double>(timeout_.count()) * timeout_growth);
  timeout_ = std::min(times_.max_timeout, milliseconds{grown});
  on_contact(by, now);
  if (by.leader == self_)
    deadline_ = now; // The ballot is from an earlier incarnation of this leader, so waiting is pointless.
}

void failure_detector::on_higher_ballot(ballot reported, time_point now) {
  if (!watched_ || reported > *watched_)
    on_contact(reported, now);
}

void failure_detector::on_pong(schema::Pong::Reader pong, time_point now) {
  auto reported = ballot_of(pong.getBallot());
  if (watched_ && pong.getNode() == watched_->leader)
    max_deadline_ = {};
  if (reported > watched_.value_or(ballot{}) && reported.leader != self_)
    watch(reported, now);
  if (reported != watched_ || reported.leader != pong.getNode())
    return;
  if (pong.getFitness() == schema::Fitness::FIT)
    on_contact(reported, now);
  watched_is_stalled_ = pong.getFitness() == schema::Fitness::STALLED;
}

void failure_detector::on_bytes(node_id node, time_point start) {
  if (watched_ && node == watched_->leader && node != self_)
    deadline_ = std::max(deadline_, std::min(start + timeout_, max_deadline_));
}

void failure_detector::watch(ballot highest, time_point now) {
  watched_ = std::max(highest, watched_.value_or(ballot{}));
  watched_is_stalled_ = false;
  deadline_ = now + timeout_ + jitter();
  max_deadline_ = now + times_.role_silence();
  turn_.reset();
}

void failure_detector::on_contact(ballot highest, time_point now) {
  watch(highest, now);
  last_contact_ = now;
  alive_until_ = now + times_.max_pong_gap();
}

void failure_detector::on_decisions(uint64_t count) {
  auto max_steps = static_cast<uint64_t>((timeout_ - times_.min_timeout).count());
  timeout_ -= timeout_shrink * static_cast<int64_t>(std::min(count, max_steps));
}

void failure_detector::on_planned(ballot by) {
  if (last_growth_.first == by && by != ballot{})
    timeout_ = std::min(timeout_, std::exchange(last_growth_, {}).second);
}

void failure_detector::on_quiet_time(milliseconds elapsed) {
  auto surplus = timeout_ - times_.min_timeout;
  timeout_ -= std::min(surplus, std::max(milliseconds{1}, surplus * elapsed.count() / timeout_decay_time.count()));
}

void failure_detector::on_disconnected(node_id node, const node_set& connected, time_point now) {
  if (!watched_ || node != watched_->leader)
    return;
  auto rank = std::count_if(connected.begin(), connected.end(), [this](auto other) { return other < self_; });
  turn_ = turn_.value_or(now + rank * times_.ping_interval);
  alive_until_ = now;
  watched_is_stalled_ = false;
}

failure_detector::milliseconds failure_detector::jitter() {
  return milliseconds{std::uniform_int_distribution<int64_t>{0, timeout_.count() / 2}(random_)};
}

} // namespace synod
