#include "simulation/sqlite/disk_scenarios.hpp"

#include "simulation/sqlite/simulated_vfs.hpp"
#include "synod/actors/role/storage_format.hpp"
#include "synod/apps/simulation/hosts/mounted_directory.hpp"
#include "synod/apps/simulation/plan/small_limits.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"
#include "synod/apps/sqlite/connection.hpp"
#include "synod/apps/sqlite/database.hpp"
#include "synod/apps/sqlite/page_checksum.hpp"

#include <algorithm>

namespace synod::simulation {

namespace {

using namespace std::chrono_literals;
using node = scripted_cluster::node;

const std::string database_path = "/data/replica/state/database.sqlite";
constexpr size_t accounts_page = 3; // from 0; after the schema, the map of auto_vacuum, and the mark

// -- the state machine --------------------------------------------------------------

struct set_text {
  std::string key, text;
};
struct raise_balances {
  int64_t amount;
};
struct sum_balances {};
struct measure_text {
  std::string key;
};

/// All simulated nodes have the newest rules. While this is set, their databases see those of release 1.1.
bool hides_new_rules = false;

struct bank : sqlite::database {
  bank() : database{{.cache_bytes = 1024}} {} // Each query then reads from the disk.

  void apply(const set_text& x) {
    execute("CREATE TABLE IF NOT EXISTS accounts(balance); CREATE TABLE IF NOT EXISTS texts(key PRIMARY KEY, text);"
            "INSERT INTO accounts SELECT 1000 FROM json_each('[1, 2, 3, 4]') WHERE NOT EXISTS (SELECT 1 FROM accounts)");
    execute("REPLACE INTO texts VALUES(?, ?)", x.key, x.text);
  }
  int64_t apply(const raise_balances& x) { return execute("UPDATE accounts SET balance = balance + ?", x.amount); }
  int64_t query(const sum_balances&) const { return *row<int64_t>("SELECT sum(balance) FROM accounts"); }
  int64_t query(const measure_text& x) const { return *row<int64_t>("SELECT length(text) FROM texts WHERE key = ?", x.key); }

  void enclose(step& at, bool is_write, const std::function<void()>& command) {
    step with_visible_rules{at.now, at.position, at.version, 0, no_notifications_, visible(at.rules)};
    with_visible_rules.attempt = at.attempt;
    database::enclose(with_visible_rules, is_write, command);
  }
  storage_format* synod_file_format() { return &format_; }

private:
  static uint16_t visible(uint16_t rules) { return hides_new_rules ? sqlite::first_rules_with_checksums - 1 : rules; }

  struct format_with_hidden_rules final : storage_format {
    explicit format_with_hidden_rules(storage_format& of) : real{of} {}
    void use_rules(uint16_t version) override { real.use_rules(visible(version)); }
    bool is_outdated() const override { return real.is_outdated(); }
    void convert(const progress& on_progress) override { real.convert(on_progress); }
    bool verify(const std::filesystem::path&, const progress&) const override { return false; }

    storage_format& real;
  };

  struct unused_sink final : notification_sink {
    position emit(std::string_view) override { return {}; }
  };

  unused_sink no_notifications_;
  format_with_hidden_rules format_{*database::synod_file_format()};
};

template <bool HidesNewRules>
state_machine_definition bank_machine() {
  hides_new_rules = HidesNewRules;
  return machine<bank>("bank")
    .command<set_text>("set")
    .command<raise_balances>("raise")
    .command<sum_balances>("sum")
    .command<measure_text>("length");
}

// -- steps --------------------------------------------------------------------------

const replica& replica_of(scripted_cluster& cluster, node at) {
  return *cluster.host(at).inspect().find<replica>();
}

bool has_state(scripted_cluster& cluster, node at) {
  return cluster.host(at).alive() && cluster.host(at).has_roles() && replica_of(cluster, at).performed().has_state();
}

uint64_t exports_of(scripted_cluster& cluster) {
  uint64_t sum = 0;
  for (node at = 0; at < 3; ++at)
    sum += cluster.host(at).has_roles() ? replica_of(cluster, at).parts().snapshots.taken() : 0;
  return sum;
}

bool has_checksums(scripted_cluster& cluster, node at) {
  return sqlite::announces_checksums(reinterpret_cast<const uint8_t*>(cluster.host(at).disk().copy().at(database_path).data()));
}

void wait_until_caught_up(scripted_cluster& cluster, node at, duration limit) {
  cluster.wait_until("the replica catches up", limit, [&, chosen = cluster.context.checks->chosen()] {
    return has_state(cluster, at) && cluster.host(at).inspect().slot_out() > chosen;
  });
}

/// Requires that each replica has this sum by itself.
void expect_everywhere(scripted_cluster& cluster, int64_t sum, duration limit = 5s) {
  for (node at = 0; at < 3; ++at)
    wait_until_caught_up(cluster, at, limit);
  cluster.wait(1s); // The gateways return to their own replicas.
  for (node at = 0; at < 3; ++at)
    cluster.expect(at, "sum", std::to_string(sum));
}

void wait_for_exit(scripted_cluster& cluster, node at, const std::string& reason) {
  cluster.wait_until("the node stops", 3s, [&] { return !cluster.host(at).runs(); });
  cluster.check(cluster.host(at).exit_reason().contains(reason), "its reason has '" + reason + "'");
}

/// A clean stop moves all pages from the WAL into the database file. The next process has none in its own cache.
void restart_cleanly(scripted_cluster& cluster, node at) {
  cluster.terminate(at);
  cluster.wait(100ms);
  cluster.start(at);
  wait_until_caught_up(cluster, at, 5s);
  cluster.wait(2s);
}

/// Makes a checkpoint due after each commit, while the result exists.
scoped_limits frequent_checkpoints() {
  auto& all = simulator_hooks::all<simulator_hooks::limit>();
  auto found =
    std::ranges::find(all, std::string_view{"sqlite: frames of the WAL before a checkpoint"}, &simulator_hooks::limit::name);
  return scoped_limits{{{*found, 1}}};
}

/// Returns a read transaction on a node's database, as an operator's `sqlite3` has.
sqlite::connection begin_reading(scripted_cluster& cluster, node at) {
  auto directory = mounted_directory::of(cluster.host(at).process_environment().files())->real_path();
  sqlite::connection reader{directory / sqlite::database::file_name, SQLITE_OPEN_READONLY};
  reader.execute("BEGIN; SELECT count(*) FROM accounts");
  return reader;
}

void commit_text(scripted_cluster& cluster, node at) {
  cluster.expect(at, "set other text", "OK");
  cluster.wait(1200ms);
}

// -- failed syncs -------------------------------------------------------------------

// The reader lets a checkpoint copy the new balances, but not the next commit. Without it, the checkpoint enlarges the file.
void checkpoint_fails(scripted_cluster& cluster) {
  auto [leader, victim, other] = cluster.nodes();
  auto& host = cluster.host(victim);
  int64_t sum = 4000;
  for (auto has_reader : {true, false}) {
    restart_cleanly(cluster, victim);
    cluster.expect(leader, "raise 500", "4");
    sum += 2000;
    cluster.expect(leader, set_command(std::to_string(sum), 20'000), "OK");
    cluster.wait(1200ms);
    auto limits = frequent_checkpoints();
    auto reader = has_reader ? std::optional{begin_reading(cluster, victim)} : std::nullopt;
    host.disk().on_sync = [&host] { host.disk().behaviour().refuses_syncs = is_syncing_database(); };
    commit_text(cluster, leader);
    reader.reset();
    host.disk().on_sync = {};
    host.disk().end_outage();
    wait_for_exit(cluster, victim, "database.sqlite: cannot sync");
    cluster.start(victim);
    commit_text(cluster, leader);
    host.disk().evict();
    restart_cleanly(cluster, victim);
    expect_everywhere(cluster, sum);
    cluster.expect(victim, "length " + std::to_string(sum), "20000"); // This text has enlarged the file.
  }
  cluster.check(exports_of(cluster) == 0, "no replica has needed another state");
}

void commit_fails(scripted_cluster& cluster) {
  auto [leader, victim, other] = cluster.nodes();
  auto& host = cluster.host(victim);
  cluster.wait(2s);
  cluster.expect(leader, "raise 500", "4");
  cluster.wait(300ms); // The acceptor has synced the write.
  host.disk().behaviour().refuses_syncs = true;
  wait_for_exit(cluster, victim, "database.sqlite-wal: cannot sync");
  host.disk().end_outage();
  cluster.start(victim);
  wait_until_caught_up(cluster, victim, 1s);
  commit_text(cluster, leader);
  host.disk().evict();
  expect_everywhere(cluster, 6000);
  cluster.cut_power(victim);
  cluster.start(victim);
  cluster.wait(timing::link_unacknowledged + 1s); // A peer may keep its link to the previous process until then.
  expect_everywhere(cluster, 6000);
  cluster.check(exports_of(cluster) == 0, "no replica has needed another state");
}

// -- failed reads -------------------------------------------------------------------

void fail_query(scripted_cluster& cluster, node at) {
  cluster.host(at).disk().refuse_reads("database.sqlite");
  cluster.send(at, "sum");
  wait_for_exit(cluster, at, "database.sqlite: cannot read");
}

void reads_fail_everywhere(scripted_cluster& cluster) {
  cluster.expect(0, "raise 500", "4");
  for (node at = 0; at < 3; ++at)
    restart_cleanly(cluster, at);
  for (node at = 0; at < 3; ++at) {
    fail_query(cluster, at);
    cluster.host(at).disk().end_outage();
    cluster.start(at);
    wait_until_caught_up(cluster, at, 5s);
    restart_cleanly(cluster, at);
  }
  for (node at = 0; at < 3; ++at) {
    cluster.kill(at);
    cluster.host(at).disk().refuse_reads("database.sqlite");
  }
  for (auto starts = 0; starts < 5; ++starts) {
    for (node at = 0; at < 3; ++at) {
      cluster.kill(at);
      cluster.start(at);
    }
    cluster.wait(6s);
  }
  cluster.check(!has_state(cluster, 0), "the outage has prevented the starts");
  for (node at = 0; at < 3; ++at)
    cluster.host(at).disk().end_outage();
  expect_everywhere(cluster, 6000, 10s);
  cluster.check(exports_of(cluster) == 0, "no replica has needed another state");
}

// The log no longer has the slots that the third replica lacks.
void unreadable_beats_lagging(scripted_cluster& cluster) {
  constexpr node lagging = 2;
  cluster.terminate(lagging);
  cluster.expect(0, "raise 500", "4");
  for (auto i = 0; i < 60; ++i, cluster.wait(200ms))
    cluster.expect(0, set_command("key", 10'000), "OK");
  cluster.check(cluster.host(0).inspect().find<acceptor>()->accepted().first_kept()
                  > cluster.context.checks->committed_slot(lagging),
                "the log is truncated");
  for (node at = 0; at < lagging; ++at) {
    cluster.kill(at);
    cluster.host(at).disk().refuse_reads("database.sqlite");
    cluster.start(at);
  }
  cluster.start(lagging);
  cluster.wait(30s);
  for (node at = 0; at < lagging; ++at)
    cluster.host(at).disk().end_outage();
  expect_everywhere(cluster, 6000, 20s);
}

// -- damage -------------------------------------------------------------------------

/// Harms the balances of a running node, and requires that it neither serves nor exports them.
void heals(scripted_cluster& cluster, simulated_disk::harm how, const std::string& reason) {
  auto [leader, victim, other] = cluster.nodes();
  restart_cleanly(cluster, victim);
  constexpr size_t balance_offset = sqlite::page_bytes - sqlite::trailer_bytes - 2; // the upper byte of the first balance
  cluster.host(victim).disk().damage(database_path, 8 * (accounts_page * sqlite::page_bytes + balance_offset) + 5, how);
  auto sent = cluster.send(victim, "sum");
  wait_for_exit(cluster, victim, reason);
  cluster.check(cluster.received(sent).empty(), "the client gets no sum");
  cluster.start(victim);
  expect_everywhere(cluster, 4000, 15s);
  cluster.check(exports_of(cluster) == 1, "the replica has fetched another state");
}

void bit_flips(scripted_cluster& cluster) {
  heals(cluster, simulated_disk::harm::flipped_bit, "has a wrong checksum");
}

void block_goes_bad(scripted_cluster& cluster) {
  heals(cluster, simulated_disk::harm::unreadable_block, "database.sqlite: cannot read");
}

// -- conversions --------------------------------------------------------------------

void replicas_take_turns(scripted_cluster& cluster) {
  auto [leader, cramped, other] = cluster.nodes();
  for (node at = 0; at < 3; ++at)
    cluster.host(at).disk_jobs.delay = 20ms;
  cluster.wait(10s);
  cluster.check(!has_checksums(cluster, leader), "the files keep their format under the earlier rules");
  cluster.host(cramped).disk().fill(1'000'000); // less than the reserve
  hides_new_rules = false;
  int64_t sum = 4000;
  auto write_until = [&](const std::function<bool()>& is_done) {
    for (auto end = cluster.now() + 20s; !is_done(); sum += 4) {
      cluster.check(cluster.now() < end, "the files are converted within 20 s");
      auto sent = cluster.send(leader, "raise 1");
      cluster.wait_until("some time passes", 1s, [&, next = cluster.now() + 300ms] {
        auto serving = std::ranges::count_if(std::array{0u, 1u, 2u}, [&](node at) { return has_state(cluster, at); });
        cluster.check(serving >= 2, "only one replica converts at a time");
        return cluster.now() >= next;
      });
      cluster.check(cluster.reply_to(sent, 3s) == "4", "each write succeeds");
    }
  };
  write_until([&] { return has_checksums(cluster, leader) && has_checksums(cluster, other); });
  cluster.wait(10s);
  cluster.check(!has_checksums(cluster, cramped), "the replica without space keeps its file");
  cluster.host(cramped).disk().fill(std::nullopt);
  write_until([&] { return has_checksums(cluster, cramped); });
  expect_everywhere(cluster, sum);
  cluster.check(exports_of(cluster) == 0, "no replica has needed another state");
}

// Each attempt loses its power one disk operation later.
void conversion_crashes(scripted_cluster& cluster) {
  auto& host = cluster.host(0);
  cluster.expect(0, "raise 500", "4");
  host.disk().behaviour().torn = true;
  hides_new_rules = false;
  commit_text(cluster, 0);
  uint64_t operations = 0;
  for (; !has_checksums(cluster, 0); ++operations) {
    cluster.wait_until("the conversion starts", 10s, [&] { return !has_state(cluster, 0); });
    host.disk().unplug_after(operations);
    cluster.wait_until("it ends", 1s, [&] { return !host.disk().plugged() || has_state(cluster, 0); });
    cluster.cut_power(0);
    cluster.start(0);
    wait_until_caught_up(cluster, 0, 5s);
  }
  cluster.check(operations > 20, "the conversion has many steps");
  cluster.expect(0, "sum", "6000");
}

constexpr scenario_cluster with_bank{.machine = bank_machine<false>};
constexpr scenario_cluster with_short_log{.options = "spare-limit = \"64KiB\"\n[replica]\nsnapshot-after = \"16KiB\"",
                                          .machine = bank_machine<false>};
constexpr scenario_cluster with_old_files{.machine = bank_machine<true>};
constexpr scenario_cluster with_one_old_file{.full_nodes = 1, .machine = bank_machine<true>};

constexpr scenario all_stories[] = {
  {"sql-checkpoint-fails", "a node stops when a checkpoint fails, and has each write after its restart", checkpoint_fails,
   with_bank},
  {"sql-commit-fails", "a commit whose sync has failed survives a restart and an eviction", commit_fails, with_bank},
  {"sql-reads-fail", "failed reads on all replicas, also during five starts, damage no database", reads_fail_everywhere,
   with_bank},
  {"sql-unreadable-beats-lagging", "the state of a lagging replica never replaces an unreadable database",
   unreadable_beats_lagging, with_short_log},
  {"sql-bit-flips", "a flipped bit reaches no client, and the replica fetches another state", bit_flips, with_bank},
  {"sql-bad-block", "a replica with a bad block in its database fetches another state", block_goes_bad, with_bank},
  {"sql-conversion", "replicas with space convert their files one at a time, while writes continue", replicas_take_turns,
   with_old_files},
  {"sql-conversion-crashes", "a power cut at any step of a conversion loses nothing", conversion_crashes, with_one_old_file},
};

} // namespace

std::span<const scenario> sqlite_disk_scenarios() {
  return all_stories;
}

} // namespace synod::simulation
