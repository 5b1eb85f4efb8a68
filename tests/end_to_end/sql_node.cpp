// The example ledger with commands for any SQL, as a node, as synod-ctl and as a client.
// Usage: sql-node OPTION ...                       like synod-node
//        sql-node ctl OPTION ...                   like synod-ctl
//        sql-node load CLUSTER-FILE CLIENTS        transfers between the accounts 0 to 999 until standard input ends
#include "ledger/ledger.hpp"

#include "synod/apps/control/run_control.hpp"
#include "synod/apps/library/embedding/run.hpp"
#include "synod/apps/store/with_gateway.hpp"
#include "synod/synod.hpp"

#include <spdlog/fmt/fmt.h>

#include <iostream>
#include <latch>
#include <numeric>
#include <random>
#include <thread>

namespace {

using clock_type = std::chrono::steady_clock;

struct set_key {
  std::string key, value;
};
struct run_sql {
  std::string sql;
};
struct select_text {
  std::string sql;
};

struct select_rows {
  std::string sql;
  std::optional<std::string> parameter;
};
struct run_migration {
  int64_t number;
  std::string script;
};
struct crash {};
struct run_returning {
  std::string sql;
};
struct gift {
  std::string name;
  int64_t amount;
};
struct sum {
  std::vector<uint64_t> numbers;
};

synod::sqlite::database_options options_from_environment() {
  synod::sqlite::database_options options;
  if (std::getenv("HAS_FUNCTION"))
    options.functions = {{"twice", [](int64_t number) { return 2 * number; }}};
  options.foreign_keys = !std::getenv("HAS_NO_FOREIGN_KEYS");
  return options;
}

struct open_books : ledger::books {
  open_books() : books{options_from_environment()} {}

  using books::apply;
  using books::query;
  void apply(const set_key&) {} // The tests wait for service with this command.
  int64_t apply(const run_sql& x) { return execute(x.sql); }
  std::optional<std::string> query(const select_text& x) const { return row<std::string>(x.sql); }
  auto query(const select_rows& x) const {
    using any_row = std::vector<synod::sqlite::value>;
    return x.parameter ? rows<any_row>(x.sql, *x.parameter) : rows<any_row>(x.sql);
  }
  int64_t apply(const run_migration& x) { return migrate(x.number, x.script); }
  std::optional<int64_t> apply(const run_returning& x) {
    if (std::getenv("HAS_SQL_ERROR"))
      execute("SELECT typo");
    return row<int64_t>(x.sql);
  }
  void apply(const crash&) { std::abort(); }
  int64_t apply(const gift& x) { return execute("UPDATE accounts SET balance = balance + ? WHERE name = ?", x.amount, x.name); }
  uint64_t query(const sum& x) const { return std::accumulate(x.numbers.begin(), x.numbers.end(), uint64_t{0}); }

  /// Lets a test pretend that this node has another version of SQLite.
  synod::storage_engine engine() const {
    return std::getenv("HAS_LATER_SQLITE") ? synod::storage_engine{"SQLite", 4'000'000} : books::engine();
  }
};

synod::machine<open_books> described() {
  return ledger::machine<open_books>()
    .command<set_key>("set")
    .command<run_sql>("sql")
    .command<select_text>("text")
    .command<select_rows>("rows", synod::since{2})
    .command<run_migration>("migrate", synod::since{2})
    .command<crash>("crash", synod::since{2})
    .parallel_queries(std::getenv("HAS_NO_READERS") ? 0 : 2);
}

/// Each client starts its next transfer when the previous one has returned.
class transfers {
public:
  transfers(const char* cluster_file, int clients) : client_{synod::connect(cluster_file, described())}, running_{clients} {
    client_.call(ledger::total{}).get();
    std::cout << "started" << std::endl;
    for (int i = 0; i < clients; ++i)
      start_one();
  }

  /// Prints the results as JSON.
  void stop() {
    is_stopping_ = true;
    running_.wait();
    std::lock_guard guard{mutex_}; // The thread sanitizer does not see into the wait of a latch.
    std::ranges::sort(latencies_ms_);
    auto quantile = [&](size_t percent) { return latencies_ms_.at((latencies_ms_.size() - 1) * percent / 100); };
    fmt::print(
      R"({{"acknowledged": {}, "checksum": {}, "unknown": {}, "seconds": {}, "median_ms": {}, "p99_ms": {}, "max_ms": {}}})",
      acknowledged_, checksum_, unknown_, std::chrono::duration<double>{clock_type::now() - started_}.count(), quantile(50),
      quantile(99), quantile(100));
  }

private:
  void start_one() {
    std::unique_lock guard{mutex_};
    const ledger::transfer next{std::to_string(random_() % 1000), std::to_string(random_() % 1000), int64_t(random_() % 100 + 1)};
    guard.unlock();
    client_.call(next, std::chrono::minutes{2}).then([this, next, started = clock_type::now()](const synod::future<int64_t>& id) {
      record(id, next.amount, clock_type::now() - started);
      if (is_stopping_)
        running_.count_down();
      else
        start_one();
    });
  }

  void record(const synod::future<int64_t>& id, int64_t amount, std::chrono::duration<float, std::milli> took) {
    std::lock_guard guard{mutex_};
    latencies_ms_.push_back(took.count());
    try {
      checksum_ += id.get() * amount;
      ++acknowledged_;
    } catch (const synod::command_error&) {
    } catch (const synod::error& why) {
      unknown_ += why.may_have_been_performed();
    }
  }

  std::mutex mutex_;
  std::minstd_rand random_;
  std::vector<float> latencies_ms_;
  int64_t acknowledged_ = 0, checksum_ = 0, unknown_ = 0;
  std::atomic<bool> is_stopping_ = false;
  synod::typed_client<open_books> client_;
  std::latch running_;
  clock_type::time_point started_ = clock_type::now();
};

} // namespace

int main(int argc, char** argv) {
  auto known = synod::with_gateway();
  // The upgrade test needs a version to raise, even if this program has not changed since the latest release.
  auto next_version = described().command<gift>("gift", synod::since{3}).command<sum>("sum", synod::since{3});
  if (std::getenv("HAS_RETURNING")) // Only on request, because versions 1 to 3 are released.
    known.add(described().command<run_returning>("returning", synod::since{2}));
  else
    known.add(std::getenv("HAS_NEXT_VERSION") ? next_version : described());
  const std::string_view mode = argc > 1 ? argv[1] : "";
  if (mode == "ctl")
    synod::run_control(known, argc - 1, argv + 1);
  if (mode != "load" || argc != 4)
    return synod::run_node(known, argc, argv);
  transfers load{argv[2], std::atoi(argv[3])};
  std::cin.ignore(std::numeric_limits<std::streamsize>::max());
  load.stop();
}
