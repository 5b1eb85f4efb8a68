#include "synod/apps/sqlite/mark_table.hpp"

#include <doctest/doctest.h>

#include <random>

namespace synod::mark_table_test {

using namespace synod::sqlite;

namespace {

struct fixture {
  fixture() { database.execute("BEGIN"); }

  std::string random_bytes(size_t size) {
    std::string bytes(size, '\0');
    for (auto& letter : bytes)
      letter = static_cast<char>(random());
    return bytes;
  }
  /// Returns the number of rows that were inserted or deleted.
  int64_t store(const std::string& mark) {
    auto before = sqlite3_total_changes64(database.get());
    store_mark(database, mark);
    REQUIRE((stored_mark(database) == mark));
    return sqlite3_total_changes64(database.get()) - before;
  }

  std::mt19937 random{1}; // NOLINT(bugprone-random-generator-seed, cert-msc32-c, cert-msc51-cpp): the test must repeat.
  connection database{":memory:", SQLITE_OPEN_READWRITE};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a commit rewrites only the ends of a mark whose oldest notifications have made way for new ones") {
  auto notifications = random_bytes(300'000);
  CHECK(store(notifications) > 100);
  int64_t rows = 0;
  for (size_t i = 0; i < 50; ++i) {
    notifications = notifications.substr(200) + random_bytes(200);
    rows += store(random_bytes(500 + 8 * i) + notifications + random_bytes(40));
  }
  CHECK(rows < 50 * 8);
}

TEST_CASE_FIXTURE(fixture, "a mark is stored whole after any change of the previous one") {
  std::string mark = "first";
  for (int i = 0; i < 150; ++i) {
    auto size = random() % 12'000;
    auto inserted = i % 3 == 0   ? std::string(size, 'x')
                    : i % 3 == 1 ? mark.substr(random() % mark.size(), size)
                                 : random_bytes(size);
    mark.replace(1 + random() % mark.size(), random() % 9000, inserted);
    CHECK(store(mark) > 0);
  }
  CHECK(store(mark) > 0);
  store("");
}

TEST_CASE_FIXTURE(fixture, "a mark replaces one whose rows have no gaps between them, as release 1.1 writes it") {
  store("");
  database.execute("INSERT INTO " + database.rows<std::string>("SELECT name FROM sqlite_schema").at(0)
                   + " VALUES(zeroblob(3900)), (zeroblob(3900)), (zeroblob(1048576))");
  store(random_bytes(20'000) + std::string(20'000, '\0'));
}

} // namespace synod::mark_table_test
