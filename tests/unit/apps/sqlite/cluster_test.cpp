// SQLite in real nodes, with the worker's thread.
#include "synod/apps/examples/ledger/ledger.hpp"
#include "synod/apps/library/embedding/local_cluster.hpp"
#include "temporary_directory.hpp"

#include <doctest/doctest.h>

#include <fstream>
#include <thread>

namespace synod::sqlite_cluster_test {

using namespace ledger;

struct announce {
  int count;
};
struct announced {
  int number;
};

struct refuse_late {};

/// Emits during a call that is long enough for forced pauses.
struct announcing_books : books {
  using books::apply;
  std::expected<void, int> apply(const refuse_late&) {
    apply(transfer{"anna", "bert", 100});
    return std::unexpected{7};
  }
  void apply(const announce& x, step& at) {
    for (int number = 0; number < x.count; ++number) {
      std::this_thread::sleep_for(std::chrono::microseconds{300});
      at.emit(announced{number});
    }
  }
};

struct fixture {
  fixture() {
    auto client = cluster[0].client();
    client.call(create_tables{}).get();
    for (auto* name : {"anna", "bert"})
      client.call(open_account{name, 100}).get();
  }

  test::temporary_directory directory;
  local_cluster<announcing_books> cluster{
    ledger::machine<announcing_books>().command<announce>("announce").command<refuse_late>("refuse-late"), 3,
    local_cluster_options{{}, directory.path(), {}, "[replica]\nsnapshot-after = 4096\ncompare-interval = \"100ms\""}};
};

TEST_CASE_FIXTURE(fixture, "the error of an expected undoes its command") {
  CHECK(cluster[0].client().call(refuse_late{}).get() == std::unexpected{7});
  CHECK(cluster[1].client().call(transfer{"anna", "bert", 100}).get() == 1);
}

TEST_CASE_FIXTURE(fixture, "a violated constraint fails its command on a cluster, and a restart repeats no command") {
  CHECK(cluster[0].client().call(transfer{"anna", "bert", 30}).get() == 1);
  CHECK_THROWS_WITH_AS(cluster[1].client().call(transfer{"anna", "bert", 71}).get(), "CHECK constraint failed: balance >= 0",
                       command_error);
  for (size_t index = 0; index < 3; ++index)
    cluster.stop(index);
  for (size_t index = 0; index < 3; ++index)
    cluster.start(index);
  for (size_t index = 0; index < 3; ++index)
    CHECK(cluster[index].client().call(balance{"bert"}).get() == 130);
}

TEST_CASE_FIXTURE(fixture, "a replica whose database is gone fetches an export, while others write, read and make a backup") {
  auto client = cluster[0].client();
  auto notifications = client.subscribe<announced>();
  cluster.stop(2);
  std::jthread reader{[client](std::stop_token stop) {
    while (!stop.stop_requested())
      CHECK(client.call(total{}).get() == 200);
  }};
  for (int i = 0; i < 300; ++i)
    client.call(i % 2 == 0 ? transfer{"anna", "bert", 1} : transfer{"bert", "anna", 1}).get();
  std::filesystem::remove_all(directory.path() / "c/replica/state");
  std::ofstream{directory.path() / "c/replica/unrelated"}.close(); // An empty directory would count as a lost disk.
  cluster.start(2);
  client.call(announce{20}).get();
  cluster[1].backup(directory.path() / "backup");
  for (int i = 0; i < 10; ++i)
    CHECK(cluster[2].client().call(payments{"bert"}).get().at(0).id == 300);
  CHECK(notifications.next().get().size() == 20);
}

} // namespace synod::sqlite_cluster_test
