#include "synod/actors/replica/failures/failure_agreement.hpp"

#include <doctest/doctest.h>

namespace synod::failure_agreement_test {

using namespace std::chrono_literals;
using action = failure_agreement::action;
using stage = failure_agreement::stage;

constexpr operation_id risky{5, 1, 2};
const node_set members{1, 2, 3};
const failure_agreement::batch_facts batch{risky.slot, members, 1};
constexpr failure_agreement::time_point start{};

failure_agreement stuck(node_id self, interruption_cause cause = interruption_cause::CRASH, uint32_t attempts = 1,
                        bool was_performed_elsewhere = false) {
  return {self, {}, {risky, frontier_note::interruption{risky, cause, attempts, was_performed_elsewhere}}, 4min};
}

/// Lets each replica judge, and passes its report to all others.
void exchange(std::initializer_list<failure_agreement*> all) {
  for (auto* from : all)
    if (from->judge(batch, start) == action::wait)
      for (auto* to : all)
        to->on_report(*from->report_waiting(batch, {}));
}

void report_success(failure_agreement& to) {
  to.on_report(*stuck(3).report_past(risky.slot + 1, {}));
}

TEST_CASE("replicas with different causes agree on one error") {
  auto a = stuck(1), b = stuck(2, interruption_cause::MEMORY), c = stuck(3, interruption_cause::STORAGE);
  for (int round = 0; round < 3; ++round)
    exchange({&a, &b, &c});
  auto failures = b.abstentions().failures_in(risky.slot);
  CHECK(failures.error_of(risky).contains("out of memory"));
  for (auto* each : {&a, &c}) {
    each->on_report(*b.report_past(risky.slot + 1, failures));
    CHECK(each->judge(batch, start) == action::perform);
    CHECK(each->abstentions().failures_in(risky.slot) == failures);
  }
}

TEST_CASE("no replica abstains while another one cannot, so all keep trying") {
  auto a = stuck(1), b = stuck(2);
  failure_agreement c{3, {}, {std::nullopt, frontier_note::interruption{risky, interruption_cause::CRASH, 2}}, 4min};
  for (int round = 0; round < 3; ++round)
    exchange({&a, &b, &c});
  CHECK(a.standstill_in(batch)->unable == node_set{3});
  CHECK(a.judge(batch, start + 59s) == action::wait);
  CHECK(a.judge(batch, start + 60s) == action::perform);
  CHECK_FALSE(a.abstentions().reaches(1));
}

TEST_CASE("a replica that has abstained performs the operation once a peer has finished it, also in a replay") {
  auto a = stuck(1), b = stuck(2), c = stuck(3);
  exchange({&a, &b, &c});
  REQUIRE(c.abstentions().open_in(risky.slot));
  CHECK(c.judge(batch, start + 100h) == action::wait);
  c.on_report(*a.report_past(risky.slot + 1, {}));
  CHECK(c.judge(batch, start) == action::perform);
  failure_agreement replaying{3, abstentions{*c.abstentions().to_message(3)}, {}, 4min};
  CHECK(replaying.judge(batch, start) == action::perform);
  CHECK(replaying.abstentions().failures_in(risky.slot).empty());
}

TEST_CASE("the pause after a time limit is as long as the next attempt") {
  auto subject = stuck(1, interruption_cause::TIME_LIMIT);
  subject.judge(batch, start);
  CHECK(subject.standstill_in(batch)->ends_at == start + 8min);
}

TEST_CASE("after a peer's success, a replica tries once at once, and then waits") {
  auto first = stuck(1), crashing = stuck(1, interruption_cause::CRASH, 2, true),
       full = stuck(1, interruption_cause::STORAGE, 9, true);
  for (auto* each : {&first, &crashing, &full})
    report_success(*each);
  CHECK(first.judge(batch, start) == action::perform);
  CHECK(crashing.judge(batch, start) == action::wait);
  CHECK(crashing.judge(batch, start + 60s) == action::fetch_snapshot);
  CHECK(full.judge(batch, start) == action::wait);
  CHECK(full.judge(batch, start + 5s) == action::perform);
}

TEST_CASE("a replica that has dropped an entry follows its peers up to that slot") {
  abstentions full;
  for (slot_number slot = risky.slot; slot <= risky.slot + abstentions::max_size; ++slot) {
    CHECK(full.has_space(risky.slot) == (slot < risky.slot + abstentions::max_size));
    full.set({{slot}}, abstentions::outcome::FAILED);
  }
  CHECK(full.to_message(1).size_bytes() < 4000);
  failure_agreement subject{1, abstentions{*full.to_message(1)}, {}, 4min};
  CHECK_FALSE(subject.is_ordinary(risky.slot, members));
  CHECK(subject.judge(batch, start) == action::wait);
  report_success(subject);
  CHECK(subject.judge(batch, start) == action::perform);
}

/// Returns for how long the replica waits.
std::chrono::nanoseconds pause_of(failure_agreement& subject) {
  subject.judge(batch, start);
  return subject.standstill_in(batch).value().ends_at.value() - start;
}

std::chrono::nanoseconds pause_of(failure_agreement&& subject) {
  return pause_of(subject);
}

failure_agreement with_frontier(node_id self, std::optional<operation_id> frontier, interruption_cause cause, uint32_t attempts) {
  return {self, {}, {frontier, frontier_note::interruption{risky, cause, attempts}}, 4min};
}

message<schema::OperationReport> report_of(node_id node, operation_id position, stage at, interruption_cause cause = {}) {
  builder<schema::OperationReport> built;
  built->setCause(cause);
  built->setNode(node);
  position.write(built->initPosition());
  built->setStage(at);
  return built.finish();
}

slot_failures failure_in(slot_number slot) {
  slot_failures all;
  all.add({{slot}});
  return all;
}

TEST_CASE("a replica that only suspects an operation performs it at once") {
  using interruption = frontier_note::interruption;
  failure_agreement subject{1, {}, {risky, interruption{.operation = risky, .at = interruption::stage::suspected}}, 4min};
  CHECK(subject.is_ordinary(risky.slot, members));
  CHECK_FALSE(subject.is_ordinary(risky.slot, {2, 3}));
  CHECK_FALSE(stuck(1).is_ordinary(risky.slot, members));
}

TEST_CASE("a replica is stuck only in the slot of its operation, and only until it starts or skips that slot") {
  auto subject = stuck(1), skipping = stuck(1);
  CHECK(subject.judge({risky.slot - 1, members, 1}, start) == action::perform);
  CHECK_FALSE(subject.standstill_in(batch));
  subject.on_started(risky.slot - 1);
  CHECK(subject.judge(batch, start) == action::wait);
  CHECK_FALSE(subject.standstill_in({risky.slot - 1, members, 1}));
  subject.on_started(risky.slot);
  CHECK(subject.is_ordinary(risky.slot, members));
  skipping.judge({risky.slot + 1, members, 1}, start);
  CHECK_FALSE(skipping.stuck_at());
}

TEST_CASE("a lone replica tries once more, unless the cause was a limit") {
  const node_set alone{1};
  for (auto [cause, attempts, fails] : {std::tuple{interruption_cause::CRASH, 1u, false},
                                        {interruption_cause::CRASH, 2u, true},
                                        {interruption_cause::TIME_LIMIT, 1u, true}}) {
    auto subject = stuck(1, cause, attempts);
    CHECK(subject.judge({risky.slot, alone, 1}, start) == action::perform);
    CHECK(subject.abstentions().reaches(1) == fails);
  }
}

TEST_CASE("a replica abstains only at its frontier, as a member with space, and not after a peer's success") {
  const node_set others{2, 3};
  abstentions full;
  for (uint32_t index = 0; index < abstentions::max_size; ++index)
    full.set({{1, 0, index}}, abstentions::outcome::PERFORMED);
  auto usual = stuck(1), past = with_frontier(1, operation_id{6}, interruption_cause::CRASH, 2), outdone = stuck(1);
  failure_agreement without_space{1, full, {risky, frontier_note::interruption{risky}}, 4min};
  for (auto* each : {&usual, &past, &outdone, &without_space})
    each->on_report(*report_of(2, risky, stage::ABSTAINED));
  report_success(outdone);
  CHECK(usual.would_abstain(batch));
  CHECK_FALSE(usual.would_abstain({risky.slot, others, 1}));
  for (auto* each : {&past, &outdone, &without_space})
    CHECK_FALSE(each->would_abstain(batch));
}

TEST_CASE("only an abstention of the same operation counts, and the latest report of a peer") {
  auto subject = stuck(1);
  subject.on_report(*report_of(2, {5, 1, 1}, stage::ABSTAINED));
  CHECK_FALSE(subject.would_abstain(batch));
  subject.on_report(*report_of(2, risky, stage::WILLING));
  subject.on_report(*report_of(2, risky, stage::FOLLOWING));
  subject.on_report(*report_of(2, {4}, stage::STUCK));
  subject.judge(batch, start);
  CHECK(subject.standstill_in(batch)->missing == node_set{3});
  subject.on_report(*report_of(3, risky, stage::WILLING));
  CHECK(subject.judge(batch, start) == action::wait);
  CHECK(subject.standstill_in(batch)->missing == node_set{2, 3});
  subject.on_report(*report_of(3, risky, stage::ABSTAINED));
  CHECK(subject.judge(batch, start) == action::wait);
  subject.on_report(*report_of(2, risky, stage::ABSTAINED, interruption_cause::MEMORY));
  CHECK(subject.judge(batch, start) == action::perform);
  CHECK(subject.abstentions().failures_in(risky.slot).all().front() == failed_operation{risky, interruption_cause::MEMORY});
  auto revision = subject.abstentions().revision();
  CHECK((subject.judge(batch, start) == action::perform && subject.abstentions().revision() == revision));
}

TEST_CASE("an abstention holds without a note") {
  abstentions open;
  open.set({risky}, abstentions::outcome::UNKNOWN);
  CHECK(failure_agreement{1, open, {}, 4min}.judge(batch, start) == action::wait);
}

TEST_CASE("the reports of nodes that have left prove nothing") {
  auto subject = stuck(1);
  report_success(subject);
  subject.keep_reports([](node_id node) { return node == 3; });
  CHECK(subject.peer_past(risky) == 3);
  subject.keep_reports([](node_id) { return false; });
  CHECK_FALSE(subject.peer_past(risky));
}

TEST_CASE("a replica outside the configuration adopts the failures of its slot, and needs a snapshot after a later one") {
  for (auto slot : {risky.slot - 1, risky.slot, risky.slot + 1}) {
    failure_agreement subject{4, {}, {}, 4min};
    subject.on_report(*stuck(3).report_past(9, failure_in(slot)));
    CHECK(subject.judge(batch, start) == (slot > risky.slot ? action::fetch_snapshot : action::perform));
    CHECK(subject.abstentions().reaches(1) == (slot == risky.slot));
  }
}

TEST_CASE("a replica needs a snapshot for failures that it would forget again") {
  abstentions full;
  for (slot_number slot = risky.slot; slot <= risky.slot + abstentions::max_size; ++slot)
    full.set({{slot}}, abstentions::outcome::FAILED);
  failure_agreement subject{1, full, {}, 4min};
  subject.on_report(*stuck(3).report_past(9, failure_in(risky.slot)));
  CHECK(subject.judge(batch, start) == action::fetch_snapshot);
}

TEST_CASE("a report names the failures that precede the operation in its slot, or else the earlier ones") {
  abstentions failed;
  failed.set({{risky.slot}}, abstentions::outcome::FAILED);
  failure_agreement second{1, failed, {risky, frontier_note::interruption{risky}}, 4min}, first = stuck(1);
  for (auto* each : {&first, &second}) {
    each->judge(batch, start);
    CHECK(slot_failures::of(each->report_waiting(batch, failure_in(2))->getFailures()).slot()
          == (each == &first ? 2 : risky.slot));
  }
}

TEST_CASE("a replica that has learned of a success neither abstains nor pauses in a replay") {
  abstentions known;
  known.set({risky}, abstentions::outcome::PERFORMED);
  CHECK(pause_of({1, known, {risky, frontier_note::interruption{risky}}, 4min}) == 0s);
}

TEST_CASE("the status distinguishes a replica that is past the operation from one without a frontier") {
  auto a = stuck(1), b = with_frontier(2, operation_id{6}, interruption_cause::CRASH, 2),
       c = with_frontier(3, std::nullopt, interruption_cause::CRASH, 2);
  exchange({&a, &b, &c});
  for (auto* each : {&a, &b, &c})
    CHECK((each->standstill_in(batch)->unable == node_set{2, 3} && each->standstill_in(batch)->past == node_set{2}));
}

TEST_CASE("the pause doubles, but is skipped once if the operation can never fail") {
  CHECK(pause_of(stuck(1, interruption_cause::CRASH, 3)) == 4min);
  CHECK(pause_of(with_frontier(1, std::nullopt, interruption_cause::CRASH, 1)) == 0s);
  CHECK(pause_of(with_frontier(1, operation_id{6}, interruption_cause::CRASH, 1)) == 0s);
  CHECK(pause_of(with_frontier(1, operation_id{6}, interruption_cause::CRASH, 2)) == 2min);
  CHECK(pause_of(with_frontier(1, operation_id{6}, interruption_cause::STORAGE, 2)) == 5s);
}

TEST_CASE("after a peer's success, only a damaged database or a repeated interruption needs a snapshot") {
  auto damaged = stuck(1, interruption_cause::DAMAGE), unaware = stuck(1, interruption_cause::CRASH, 5),
       once = stuck(1, interruption_cause::CRASH, 1, true);
  CHECK(damaged.judge(batch, start + 60s) == action::wait);
  for (auto* each : {&damaged, &unaware, &once})
    report_success(*each);
  CHECK(damaged.judge(batch, start + 60s) == action::fetch_snapshot);
  CHECK(unaware.judge(batch, start) == action::perform);
  CHECK(once.judge(batch, start) == action::perform);
}

TEST_CASE("after a storage error, a replica tries again as soon as it has space") {
  auto first = stuck(1, interruption_cause::STORAGE), third = stuck(1, interruption_cause::STORAGE, 3), crashed = stuck(1);
  CHECK(pause_of(first) == 60s);
  for (auto* each : {&first, &third, &crashed})
    each->on_disk_measured(true);
  CHECK((pause_of(first) == 0s && pause_of(third) == 10s && pause_of(crashed) == 60s));
  third.on_disk_measured(false);
  CHECK(pause_of(third) == 60s);
  third.on_disk_measured(true);
  third.on_disk_measured(true);
  CHECK(pause_of(third) == 0s);
}

TEST_CASE("the last failure of a slot covers the later operations with an error that allows a retry") {
  slot_failures all;
  for (uint32_t index = 0; index < slot_failures::max_size; ++index)
    all.add({{5, 0, index}});
  CHECK(all.error_of({5, 0, 15}).starts_with("INTERRUPTED "));
  CHECK(all.error_of({5, 1, 0}).starts_with("TRYAGAIN "));
}

} // namespace synod::failure_agreement_test
