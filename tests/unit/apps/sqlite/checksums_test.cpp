// The checksums of pages, and the conversion of files without them.
#include "apps/sqlite/sql_machine.hpp"

#include "synod/apps/sqlite/connection.hpp"
#include "synod/apps/sqlite/page_checksum.hpp"

#include <fstream>

namespace synod::sqlite_test::checksums {

namespace fs = std::filesystem;
using sqlite::page_bytes;

const std::string large_rows =
  "CREATE TABLE t(a); INSERT INTO t SELECT printf('%.9000c', value) FROM json_each('[\"x\", \"y\", \"z\"]')";

void flip_bit(const fs::path& path, std::streamoff offset) {
  std::fstream file{path, std::ios::in | std::ios::out | std::ios::binary};
  auto byte = file.seekg(offset).get();
  REQUIRE(file.seekp(offset).put(static_cast<char>(byte ^ 8)));
}

/// A database without a twin, which a test may damage.
struct stored_rows {
  explicit stored_rows(uint16_t rules = sqlite::first_rules_with_checksums) {
    subject.at.rules = rules;
    REQUIRE(subject.write(large_rows) == "OK");
    subject.commit();
  }
  ~stored_rows() { subject.storage().close(), fs::remove(subject.file()), fs::remove(wal()), open(); }

  storage_format& format() { return *subject.storage().file_format(); }
  void open() { subject.storage().open(subject.directory.path()); }
  bool verify() { return format().verify(subject.directory.path(), {}); }
  fs::path wal() const { return subject.file().string() + "-wal"; }
  bool finds_damage() {
    try {
      subject.chunks();
    } catch (const std::exception&) {
    }
    return subject.storage().failure().value_or(storage_failure{}).is_damage;
  }

  sql_machine subject{{.cache_bytes = 1024}, false};
};

struct plain_rows : stored_rows {
  plain_rows() : stored_rows{sqlite::first_rules_with_checksums - 1} {}
};

TEST_CASE_FIXTURE(stored_rows, "a flipped bit in any page with data is damage, for a read and for verify") {
  subject.storage().close();
  REQUIRE(verify());
  auto size = static_cast<std::streamoff>(fs::file_size(subject.file()));
  constexpr std::streamoff map_page = 1, reserved_bytes_field = 20; // No read needs the map of auto_vacuum.
  for (auto offset = reserved_bytes_field; offset < size; offset += page_bytes + 397) {
    CAPTURE(offset);
    flip_bit(subject.file(), offset);
    CHECK_THROWS_WITH(verify(), doctest::Contains{"has a wrong checksum"});
    try {
      open();
    } catch (const std::exception&) {
    }
    CHECK(finds_damage() == (offset / page_bytes != map_page));
    subject.storage().close();
    flip_bit(subject.file(), offset);
  }
}

TEST_CASE_FIXTURE(stored_rows, "a page at another place, and the end of a shortened file, are damage") {
  subject.storage().close();
  auto size = fs::file_size(subject.file());
  SUBCASE("another place") {
    std::fstream file{subject.file(), std::ios::in | std::ios::out | std::ios::binary};
    std::string content(page_bytes, '\0');
    file.seekg(static_cast<std::streamoff>(size) - 3 * std::streamoff{page_bytes}).read(content.data(), page_bytes);
    file.seekp(static_cast<std::streamoff>(size) - page_bytes).write(content.data(), page_bytes);
  }
  SUBCASE("shortened") {
    fs::resize_file(subject.file(), size - 100);
  }
  CHECK_THROWS_WITH(verify(), doctest::Contains{"has a wrong checksum"});
  open();
  CHECK(finds_damage());
}

TEST_CASE_FIXTURE(stored_rows, "a flipped bit in the WAL of an open database is damage, also for an export") {
  subject.commit();
  constexpr auto frame_of_rows = 5;
  flip_bit(wal(), sqlite::wal_layout::header_bytes + frame_of_rows * sqlite::wal_layout::frame_bytes + 2000);
  CHECK_THROWS_WITH(verify(), doctest::Contains{"has a wrong checksum"});
  CHECK_THROWS(subject.restore());
  CHECK(subject.storage().failure().value_or(storage_failure{}).is_damage);
}

TEST_CASE_FIXTURE(stored_rows, "a lost write of the open transaction is a failure, even if an older frame has a valid checksum") {
  auto committed_bytes = fs::file_size(wal());
  REQUIRE(subject.write("INSERT INTO t SELECT a FROM t, json_each('[1, 2, 3, 4, 5, 6, 7, 8]')") == "OK");
  REQUIRE(fs::file_size(wal()) > committed_bytes);
  std::fstream file{wal(), std::ios::in | std::ios::out | std::ios::binary};
  std::string older(sqlite::wal_layout::frame_bytes, '\0');
  file.seekg(static_cast<std::streamoff>(committed_bytes - older.size())).read(older.data(), std::ssize(older));
  for (auto end = fs::file_size(wal()); committed_bytes < end; committed_bytes += older.size())
    file.write(older.data(), std::ssize(older)).flush();
  CHECK_FALSE(finds_damage());
  CHECK_HAS(subject.failure(), "the disk has lost the write");
}

TEST_CASE_FIXTURE(stored_rows, "plain SQLite recovers a WAL with checksums, also with frames that were overwritten") {
  REQUIRE(subject.write("INSERT INTO t SELECT a FROM t, json_each('[1, 2, 3, 4, 5, 6, 7, 8]')") == "OK");
  REQUIRE(subject.write("UPDATE t SET a = upper(a)") == "OK");
  subject.commit();
  const test::temporary_directory copy;
  fs::copy(subject.file(), copy.path());
  fs::copy(wal(), copy.path());
  CHECK(sqlite::connection{copy.path() / subject.file().filename(), SQLITE_OPEN_READWRITE}.number(
          "SELECT count(*) FROM t WHERE a = upper(a)")
        == 27);
  CHECK(format().verify(copy.path(), {}));
}

TEST_CASE_FIXTURE(stored_rows, "the root of a new table may displace a page that was never written, also in a restore") {
  for (auto i = 0; i < 12; ++i)
    REQUIRE(subject.write(fmt::format("CREATE TABLE t{0}(a); INSERT INTO t{0} SELECT a FROM t WHERE rowid <= {0} % 3", i))
            == "OK");
  auto before = subject.chunks();
  subject.restore();
  CHECK((subject.chunks() == before));
  CHECK(verify());
}

TEST_CASE("a table that is dropped in the transaction of its creation leaves no page without a checksum") {
  sql_machine subject{{}, false}; // A small cache would write each page.
  subject.at.rules = sqlite::first_rules_with_checksums;
  REQUIRE(subject.write(large_rows) == "OK");
  subject.commit();
  for (auto i = 0; i < 20; ++i)
    REQUIRE(subject.write(fmt::format("CREATE TABLE t{}(a)", i)) == "OK");
  REQUIRE(subject.write("DROP TABLE t; DROP TABLE t1; DROP TABLE t2") == "OK");
  subject.restart();
  CHECK(subject.storage().file_format()->verify(subject.directory.path(), {}));
  CHECK(subject.write("CREATE TABLE u(a); CREATE TABLE v(a); DROP TABLE t3; CREATE TABLE w(a)") == "OK");
}

TEST_CASE_FIXTURE(plain_rows, "under the rules of release 1.1, a database and its restored copy have no checksums") {
  format().use_rules(subject.at.rules);
  CHECK_FALSE(format().is_outdated());
  subject.restore();
  CHECK_FALSE(verify());
}

TEST_CASE_FIXTURE(plain_rows, "a conversion keeps the mark, the rowids and the digest") {
  REQUIRE(subject.write("DELETE FROM t WHERE rowid < 3; PRAGMA user_version = 7") == "OK");
  subject.commit();
  auto before = subject.chunks();
  format().use_rules(sqlite::first_rules_with_checksums);
  REQUIRE(format().is_outdated());
  format().convert({});
  CHECK_FALSE(format().is_outdated());
  CHECK((subject.chunks() == before));
  CHECK(subject.read("SELECT rowid FROM t") == "3");
  subject.storage().close();
  CHECK(verify());
  CHECK(subject.storage().open(subject.directory.path()) == "mark");
}

TEST_CASE_FIXTURE(plain_rows, "a conversion that is stopped or hindered keeps the old file in use, and leaves no other one") {
  format().use_rules(sqlite::first_rules_with_checksums);
  SUBCASE("stopped") {
    CHECK_THROWS_WITH(format().convert([](uint64_t, uint64_t) { throw std::runtime_error{"the node stops"}; }), "the node stops");
  }
  SUBCASE("hindered") {
    const sqlite::connection reader{subject.file(), SQLITE_OPEN_READONLY};
    reader.execute("BEGIN; SELECT count(*) FROM t");
    CHECK_THROWS_WITH(format().convert({}), doctest::Contains{"another program reads the database"});
  }
  CHECK(subject.failure() == "");
  CHECK(format().is_outdated());
  CHECK_FALSE(fs::exists(subject.file().string() + ".new"));
  CHECK(subject.write("DELETE FROM t") == "OK");
}

TEST_CASE_FIXTURE(plain_rows, "a conversion works while another program has the old file open") {
  const sqlite::connection idle{subject.file(), SQLITE_OPEN_READONLY};
  REQUIRE(idle.number("SELECT count(*) FROM t") == 3);
  format().use_rules(sqlite::first_rules_with_checksums);
  format().convert({});
  REQUIRE(subject.write("INSERT INTO t SELECT a FROM t") == "OK");
  subject.restart();
  CHECK(subject.read("SELECT count(*) FROM t") == "6");
}

TEST_CASE("a database leaves the limit on SQLite's heap to the program that embeds it") {
  const sql_machine subject;
  constexpr int limit_bytes = 64 << 20;
  auto before = sqlite3_hard_heap_limit64(limit_bytes);
  const std::unique_ptr<void, decltype(&sqlite3_free)> too_large{sqlite3_malloc(2 * limit_bytes), sqlite3_free};
  sqlite3_hard_heap_limit64(before);
  sqlite3_soft_heap_limit64(0); // The hard limit has lowered it.
  CHECK(too_large == nullptr);
}

} // namespace synod::sqlite_test::checksums
