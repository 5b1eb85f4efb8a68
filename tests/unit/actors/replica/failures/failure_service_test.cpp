#include "actors/replica/blocking_parts.hpp"
#include "actors/replica/replica_fixture.hpp"

#include "synod/apps/simulation/hosts/simulated_pages.hpp"

namespace synod::failure_service_test {

using namespace synod::test;
using namespace std::chrono_literals;
using report = message<schema::OperationReport>;
using stage = failure_agreement::stage;
using interruption = frontier_note::interruption;

constexpr operation_id risky{5};
constexpr frontier_note stuck{risky, interruption{risky}};
constexpr frontier_note suspected{risky, interruption{.operation = risky, .attempts = 0, .at = interruption::stage::suspected}};

/// A service of node 0 before slot 5. The fixture's replica only delivers the results of the disk jobs.
struct fixture : replica_fixture {
  struct no_client : execution::replies {
    bool wanted(uint64_t) override { return false; }
    bool can_send() override { return true; }
    void send(builder<schema::CommandReplies>&) override {}
  };

  replica& actor() { return *static_cast<replica*>(caf::actor_cast<caf::abstract_actor*>(subject)); }
  /// The service sends from outside of the actor, which must then have no context.
  void run() {
    replica_fixture::run();
    actor().context(nullptr);
  }
  void start_with(const frontier_note& note) {
    start();
    run();
    state_of(state).slot_out = risky.slot;
    REQUIRE(!frontier_files::open(disk.files(), nullptr, "/data", 0)->files->write_note(note.encode(0)));
    auto stored = *frontier_files::open(disk.files(), &pages, "/data", 0);
    page = stored.page;
    service.emplace(actor(), *outside, failure_service::options{0, 4min, 1000}, std::move(stored),
                    failure_service::other_parts{state, running, replicas, [this] { return is_quarantined; },
                                                 [] { return slot_number{1}; }, [this] { ++snapshots; }});
    const peer change{1, "replica", other.ptr(), {rules_versions.newest, 1}};
    replicas.renew(*change.as<replica_actor>());
    service->on_peer(change);
  }
  message<schema::Pvalue> next_batch(uint16_t rules = rules_versions.newest) {
    return pvalue_of(first_ballot, state.slot_out(), {request_of(session, 1, {{"INCR", "n"}})}, 0, 1, rules);
  }
  /// Asks again after each disk job.
  bool admits(message<schema::Pvalue> decided = {}) {
    while (!service->admit(decided ? decided : next_batch(), now)) {
      auto was_writing = service->is_writing();
      run();
      if (!was_writing || service->is_writing())
        return false;
    }
    return true;
  }
  void perform() {
    state.perform(next_batch(), unwanted);
    service->on_performed();
    run();
  }
  void receive(node_id node, operation_id position, stage at) {
    builder<schema::OperationReport> built;
    built->setNode(node);
    position.write(built->initPosition());
    built->setStage(at);
    service->on_report(built->asReader());
    run();
  }
  std::vector<stage> sent() {
    std::vector<stage> all;
    for (run(); other->has<report>();)
      all.push_back(std::get<0>(other->take<report>())->getStage());
    return all;
  }
  frontier_note stored_note() { return frontier_files::read_note(disk.files(), "/data", 0); }
  retry_gate::turn take_turn() { return outside->retries().try_close(now, false, {}); }
  bool is_gate_open() { return take_turn() != nullptr; }
  bool may_fail() {
    running.tracker_of_task().begin({state.slot_out()});
    return running.tracker().may_fail();
  }

  caf::actor_clock::time_point now{1h};
  no_client unwanted;
  runner running;
  execution state{fresh(), running};
  peers<replica_actor> replicas{1 << 20};
  simulation::simulated_pages pages{0};
  std::weak_ptr<operation_page> page;
  bool is_quarantined = false;
  int snapshots = 0;
  std::optional<failure_service> service;
};

TEST_CASE_FIXTURE(fixture, "the note stays until the batch of its frontier, and is removed before that batch") {
  start_with({operation_id{6}});
  REQUIRE(admits());
  CHECK(stored_note().frontier);
  perform();
  disk.waits = true;
  CHECK_FALSE(admits());
  CHECK_FALSE(admits());
  CHECK(disk.count(disk::lane::background) == 1);
  disk.finish_one(disk::lane::background);
  run();
  CHECK(admits());
  CHECK_FALSE(stored_note().frontier);
}

TEST_CASE_FIXTURE(fixture, "a disk error keeps a batch from starting, and stops the node") {
  start_with({risky});
  disk.simulated_disk.behaviour().error_per_million = 1'000'000;
  CHECK_FALSE(admits());
  CHECK_FALSE(outside->ended.empty());
}

TEST_CASE_FIXTURE(fixture, "a full disk delays a batch until the note is removed") {
  start_with({risky});
  disk.waits = true;
  CHECK_FALSE(admits());
  disk.asked.back().work = [] { return disk_full_error("no space"); };
  disk.finish_one(disk::lane::background);
  run();
  CHECK_FALSE(admits());
  CHECK(disk.count(disk::lane::background) == 0); // The replica asks after each message, and must not spin on the disk.
  service->on_tick();
  CHECK_FALSE(admits());
  CHECK((outside->ended.empty() && disk.count(disk::lane::background) == 1));
}

TEST_CASE_FIXTURE(fixture, "a batch without commands or under rules 1 never waits") {
  start_with(stuck);
  CHECK(admits(pvalue_of(first_ballot, risky.slot, {open_request(1)})));
  CHECK(admits(next_batch(1)));
  CHECK_FALSE(may_fail());
  CHECK_FALSE(admits());
}

TEST_CASE_FIXTURE(fixture, "an abstention is reported only when it is durable, and its outcome is stored before the batch") {
  start_with(stuck);
  CHECK_FALSE(admits());
  CHECK_FALSE(admits());
  CHECK(sent() == std::vector{stage::WILLING});
  service->on_tick();
  CHECK_FALSE(admits());
  CHECK(sent() == std::vector{stage::WILLING});
  disk.waits = true;
  receive(1, risky, stage::ABSTAINED);
  CHECK_FALSE(admits());
  CHECK(sent().empty());
  disk.waits = false;
  disk.finish_one(disk::lane::background);
  run();
  CHECK_FALSE(admits());
  CHECK(sent() == std::vector{stage::ABSTAINED});
  receive(2, risky, stage::ABSTAINED);
  CHECK(admits());
  CHECK(frontier_files::read_abstentions(disk.files(), "/data", 0)->failures_in(risky.slot).find(risky));
  CHECK(snapshots == 0);
}

TEST_CASE_FIXTURE(fixture, "the replicas of the slot decide, and not those of the latest configuration") {
  SUBCASE("a failure needs the abstention of a replica that will leave") {
    state_of(state).members.add(nodes_of({0, 1}, 1), 100);
    start_with(stuck);
    receive(1, risky, stage::ABSTAINED);
  }
  SUBCASE("a replica that will join follows the others") {
    state_of(state).members = configurations{nodes_of({1, 2})};
    state_of(state).members.add(nodes_of({0, 1, 2}, 1), 100);
    start_with({});
  }
  CHECK_FALSE(admits());
}

TEST_CASE_FIXTURE(fixture, "the peer of a quarantined replica gets no reports") {
  start_with(stuck);
  is_quarantined = true;
  CHECK_FALSE(admits());
  CHECK(sent().empty());
}

TEST_CASE_FIXTURE(fixture, "a waiting peer gets one answer when its slot is performed") {
  start_with({});
  receive(1, {4}, stage::RUNNING);
  receive(1, risky, stage::FOLLOWING);
  CHECK(sent().empty());
  is_quarantined = true;
  perform();
  CHECK(sent().empty());
  is_quarantined = false;
  perform();
  perform();
  CHECK(sent() == std::vector{stage::RUNNING});
  receive(1, {4}, stage::RUNNING);
  CHECK(sent().empty());
}

TEST_CASE_FIXTURE(fixture, "the report of a member outlasts its connection") {
  start_with(stuck);
  receive(1, {6}, stage::RUNNING);
  service->on_peer({1, "replica", nullptr});
  CHECK(admits());
  CHECK_FALSE(may_fail());
}

TEST_CASE_FIXTURE(fixture, "an operation cannot fail once other replicas are past its batch") {
  start_with({});
  service->on_round(risky.slot);
  REQUIRE(admits());
  CHECK(may_fail());
  SUBCASE("the front is known before the batch") {
    service->on_round(6);
    service->on_round(0);
    REQUIRE(admits());
  }
  SUBCASE("the front is known within the batch") {
    service->on_round(6);
    service->update_limits(false);
  }
  SUBCASE("a peer reports it") {
    receive(1, {6}, stage::RUNNING);
    service->update_limits(false);
  }
  CHECK_FALSE(may_fail());
}

TEST_CASE_FIXTURE(fixture, "only a clean stop with a durable note removes the page") {
  start_with(stuck);
  auto is_clean = true, is_stored = true;
  SUBCASE("a clean stop") {}
  SUBCASE("another stop") {
    is_clean = false;
  }
  SUBCASE("a disk error") {
    is_stored = false;
    disk.simulated_disk.behaviour().error_per_million = 1'000'000;
  }
  service->stop(is_clean);
  CHECK((pages.find(1) == nullptr) == (is_clean && is_stored));
  CHECK(running.tracker().is_frozen() == is_clean);
}

TEST_CASE_FIXTURE(fixture, "the replicas of a process repeat the operations of a crash one at a time") {
  start_with(suspected);
  auto other_group = take_turn();
  now += 1h;
  CHECK_FALSE(admits());
  CHECK_FALSE(service->standstill());
  other_group.reset();
  CHECK(admits());
  CHECK_FALSE(is_gate_open());
  SUBCASE("the batch ends") {
    perform();
  }
  SUBCASE("a snapshot replaces it") {
    service->on_tick();
  }
  SUBCASE("the next batch starts") {
    ++state_of(state).slot_out;
    CHECK(admits());
  }
  SUBCASE("the replica stops") {
    service->stop(false);
  }
  CHECK(is_gate_open());
}

TEST_CASE_FIXTURE(fixture, "any other batch waits only briefly for the repetition of another group") {
  SUBCASE("an ordinary batch") {
    start_with({});
  }
  SUBCASE("a repetition that cannot fail") {
    start_with(suspected);
    service->on_round(6);
  }
  SUBCASE("an operation that has failed") {
    abstentions failed;
    failed.set({risky}, abstentions::outcome::FAILED);
    REQUIRE(!frontier_files::open(disk.files(), nullptr, "/data", 0)->files->store(failed));
    start_with(stuck);
  }
  SUBCASE("a repetition after the time limit") {
    start_with({risky, interruption{risky, interruption_cause::TIME_LIMIT, 1, false, interruption::stage::released}});
  }
  auto other_group = take_turn();
  CHECK_FALSE(admits());
  now += retry_gate::max_delay_of_others;
  CHECK(admits());
}

TEST_CASE_FIXTURE(fixture, "other groups run during a long repetition, unless a death during such a time has not counted") {
  auto note = suspected;
  auto& is_exclusive = note.interrupted->needs_exclusive_turn;
  SUBCASE("the first repetition") {}
  SUBCASE("the second one") {
    is_exclusive = true;
  }
  start_with(note);
  REQUIRE(admits());
  CHECK(may_fail());
  CHECK(outside->retries().admits_other(now + 1h) == !is_exclusive);
  auto after_kill = operation_tracker::note_in(*page.lock(), 0)->interrupted.value();
  CHECK((after_kill.is_blamed() == is_exclusive && after_kill.needs_exclusive_turn == !is_exclusive));
}

TEST_CASE_FIXTURE(fixture, "the status notices that the page is deleted") {
  start_with({});
  for (auto is_deleted : {false, true}) {
    status_entries entries;
    builder<schema::ReplicaFacts> facts;
    builder<schema::RoleStatus> status;
    service->describe(entries, facts.getRoot<schema::ReplicaFacts>());
    entries.write("replica", status.getRoot<schema::RoleStatus>());
    CHECK((std::string_view{status->toString().flatten().cStr()}.contains("its file was deleted")) == is_deleted);
    pages.clear();
  }
}

TEST_CASE_FIXTURE(fixture, "a replay does not use up the turn of a later repetition") {
  start_with({operation_id{6}, interruption{.operation = {6}, .attempts = 0, .at = interruption::stage::suspected}});
  CHECK(admits());
  CHECK(is_gate_open());
  perform();
  CHECK(admits());
  CHECK_FALSE(is_gate_open());
}

TEST_CASE_FIXTURE(fixture, "a replica that only waits for its turn is not stuck") {
  start_with(stuck);
  auto other_group = take_turn();
  CHECK_FALSE(admits());
  CHECK(service->standstill());
  now += 1min;
  CHECK_FALSE(admits());
  CHECK_FALSE(service->standstill());
}

/// The replica is within a write that has exceeded its time.
struct overdue_fixture : fixture {
  struct endless_database : empty_database {
    void apply(arguments, reply, context& at) override {
      while (!at.attempt->should_stop(machine_attempt::limit::time))
        fiber::pause();
      throw std::runtime_error{"it runs away"};
    }
  };

  overdue_fixture() {
    state_of(state).machine = std::make_unique<endless_database>();
    state_of(state).sessions.open(1, session, false, 0);
    start_with(suspected);
    running.use_clock(system.clock());
    running.use_worker(std::make_unique<fiber_worker>(false), {});
    REQUIRE(admits());
    perform();
  }
  void continue_write() {
    running.on_worker_entered();
    running.begin_turn();
    perform();
  }
};

TEST_CASE_FIXTURE(overdue_fixture, "an overdue write is reported at once, and undone only when it can fail") {
  service->update_limits(false);
  CHECK(sent() == std::vector{stage::WILLING});
  receive(1, risky, stage::WILLING);
  continue_write();
  CHECK_FALSE(state.undone());
  receive(2, risky, stage::WILLING);
  continue_write();
  CHECK(state.undone());
}

TEST_CASE_FIXTURE(overdue_fixture, "a batch that outlasts a round of probes keeps its turn, and asks the peers") {
  service->on_round(0);
  CHECK(sent().empty());
  service->on_round(0);
  CHECK(sent() == std::vector{stage::FOLLOWING});
  service->on_tick();
  CHECK_FALSE(is_gate_open());
}

TEST_CASE_FIXTURE(fixture, "only a storage error makes a replica measure its disk, with one job at a time") {
  auto cause = interruption_cause::CRASH;
  SUBCASE("a crash") {}
  SUBCASE("a storage error") {
    cause = interruption_cause::STORAGE;
  }
  start_with({risky, interruption{risky, cause}});
  disk.waits = true;
  service->on_tick();
  service->on_tick();
  CHECK(disk.count(disk::lane::background) == (cause == interruption_cause::STORAGE ? 1 : 0));
}

} // namespace synod::failure_service_test
