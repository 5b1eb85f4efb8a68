#include "actors/acceptor/log/logs.hpp"
#include "temporary_directory.hpp"

#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/transport/system_config.hpp"

#include <doctest/doctest.h>

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <set>
#include <thread>

namespace synod::local_disk_test {

using namespace synod::test;
namespace fs = std::filesystem;

namespace {

std::vector<std::byte> bytes_of(std::string_view text) {
  auto bytes = std::as_bytes(std::span{text});
  return {bytes.begin(), bytes.end()};
}

std::string content_of(disk& files, const fs::path& path) {
  auto file = files.open(path);
  REQUIRE(file);
  std::string text((*file)->size(), ' ');
  REQUIRE(!(*file)->read(0, std::as_writable_bytes(std::span{text})));
  return text;
}

bool is_first_page_cached(const fs::path& path) {
  auto file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  auto* page = ::mmap(nullptr, 1, PROT_READ, MAP_SHARED, file, 0);
  unsigned char state = 0;
  CHECK(::mincore(page, 1, &state) == 0);
  ::munmap(page, 1);
  ::close(file);
  return (state & 1) != 0;
}

struct fixture {
  fs::path path(const char* name) const { return directory.path() / name; }

  temporary_directory directory;
  local_disk files;
};

/// An actor system with real threads, and an actor that records completions.
struct threads {
  threads() {
    // Pass an argument, because without one CAF binds a null reference, which a sanitizer reports.
    auto listen = [](caf::event_based_actor*, threads*) -> caf::behavior {
      return {[](const io_completed& completion) { completion.then(completion.failure); }};
    };
    asker = system.spawn(listen, this);
  }
  disk::completion note(uint64_t number) {
    return {asker, [this, number](auto& failure) {
              failures += bool{failure};
              completed.push_back(number);
            }};
  }
  ~threads() { caf::anon_send_exit(asker, caf::exit_reason::user_shutdown); }

  /// Stops the actor after it has handled its mailbox, and returns the numbers of the completed jobs.
  std::vector<uint64_t> all_completed() {
    caf::scoped_actor self{system};
    self->send_exit(asker, caf::exit_reason::user_shutdown);
    self->wait_for(asker);
    return completed;
  }

  system_config settings;
  caf::actor_system system{settings};
  caf::actor asker;
  std::vector<uint64_t> completed;
  int failures = 0;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a file is written in parts, grows, and is read back") {
  auto file = files.create(path("f"));
  REQUIRE(file);
  auto one = bytes_of("one"), two = bytes_of(""), three = bytes_of("three");
  std::span<const std::byte> parts[]{one, two, three};
  REQUIRE(!(*file)->write(0, parts));
  REQUIRE(!(*file)->write(8, parts));
  REQUIRE(!(*file)->sync());
  CHECK((*file)->size() == 16);
  CHECK(content_of(files, path("f")) == "onethreeonethree");
  std::byte beyond[4];
  CHECK(to_string((*file)->read(14, beyond)).contains("ends at offset 16"));
  CHECK((*files.create(path("f")))->size() == 0);
}

TEST_CASE_FIXTURE(fixture, "a write may have more than IOV_MAX parts") {
  std::vector<std::vector<std::byte>> texts;
  std::vector<std::span<const std::byte>> parts;
  std::string expected;
  for (int i = 0; i < 3000; ++i) {
    expected += std::to_string(i);
    texts.push_back(bytes_of(std::to_string(i)));
  }
  for (auto& text : texts)
    parts.emplace_back(text);
  REQUIRE(!(*files.create(path("f")))->write(0, parts));
  CHECK(content_of(files, path("f")) == expected);
}

TEST_CASE_FIXTURE(fixture, "sequential writes of any size are read back from a new file") {
  std::string expected;
  auto file = files.create(path("f"));
  REQUIRE(file);
  constexpr unsigned large = sizeof(staging_buffer) + 37'856;
  for (size_t size : {1u, 4094u, 1u, 5000u, large, 3192u, 8192u, 0u, 2 * large, 7u}) {
    std::string chunk(size, static_cast<char>('a' + expected.size() % 23));
    auto bytes = bytes_of(chunk);
    const std::span<const std::byte> parts[]{std::span{bytes}.first(size / 3), std::span{bytes}.subspan(size / 3)};
    REQUIRE(!(*file)->write(expected.size(), parts));
    expected += chunk;
    CHECK((*file)->size() == expected.size());
    CHECK(fs::file_size(path("f")) == expected.size());
    CHECK(content_of(files, path("f")) == expected);
  }
}

TEST_CASE_FIXTURE(fixture, "appended records overwrite old content and zero the rest of their last block") {
  REQUIRE(!write_atomically(files, path("f"), std::vector<std::byte>(3 * disk::block_bytes + 100, std::byte{'-'})));
  auto expected = content_of(files, path("f"));
  auto write = [&](disk::file& to, size_t offset, const std::string& record) {
    auto bytes = bytes_of(record);
    const std::span<const std::byte> part = bytes;
    REQUIRE(!to.write(offset, {&part, 1}));
    REQUIRE(!to.sync());
    expected.replace(offset, record.size(), record);
    auto end = offset + record.size();
    auto block_end = (end + disk::block_bytes - 1) / disk::block_bytes * disk::block_bytes;
    if (block_end <= expected.size())
      expected.replace(end, block_end - end, block_end - end, '\0');
    CHECK(content_of(files, path("f")) == expected);
  };
  {
    auto file = files.open_to_append(path("f"));
    REQUIRE(file);
    write(**file, 0, "head");
    write(**file, 4, std::string(100, 'a'));
    write(**file, 104, std::string(disk::block_bytes - 104, 'b'));
    write(**file, disk::block_bytes, std::string(8, 'c'));
    write(**file, 50, std::string(disk::block_bytes, 'd')); // Rewrites from an earlier offset, as recovery does.
  }
  auto again = files.open_to_append(path("f"));
  REQUIRE(again);
  write(**again, disk::block_bytes + 50, std::string(disk::block_bytes, 'e'));
  write(**again, 2 * disk::block_bytes + 50, std::string(disk::block_bytes + 10, 'f')); // Reaches the partial last block.
  CHECK((*again)->size() == 3 * disk::block_bytes + 100);
}

TEST_CASE_FIXTURE(fixture, "an unfinished file can be read and then continued") {
  unfinished_file subject{files, path("f")};
  SUBCASE("with direct writes") {}
  SUBCASE("through the page cache") {
    subject.keep_in_cache();
  }
  std::string expected;
  auto append = [&](const std::string& text) {
    auto bytes = bytes_of(text);
    const std::span<const std::byte> part = bytes;
    REQUIRE(!subject.append({&part, 1}));
    expected += text;
  };
  for (int i = 0; i < 1000; ++i)
    append(std::string(static_cast<size_t>(i), static_cast<char>('a' + i % 23)));
  auto so_far = subject.flush();
  REQUIRE(so_far);
  CHECK(content_of(files, *so_far) == expected);
  append("the end");
  REQUIRE(!subject.finish());
  CHECK(content_of(files, path("f")) == expected);
}

TEST_CASE_FIXTURE(fixture, "an unfinished file stays in the page cache on request") {
  unfinished_file subject{files, path("f")};
  subject.keep_in_cache();
  const std::vector<std::byte> bytes(16 * disk::block_bytes);
  const std::span<const std::byte> part = bytes;
  REQUIRE(!subject.append({&part, 1}));
  CHECK(is_first_page_cached(*subject.flush()));
}

TEST_CASE_FIXTURE(fixture, "files can be created, listed, renamed and removed") {
  auto inner = directory.path() / "one" / "two";
  REQUIRE(!files.make_directory(inner));
  REQUIRE(!files.make_directory(inner));
  REQUIRE(!files.make_directory(inner / ""));
  REQUIRE(!write_atomically(files, inner / "a", bytes_of("a")));
  REQUIRE(!write_atomically(files, inner / "a", bytes_of("b")));
  CHECK(content_of(files, inner / "a") == "b");
  CHECK(*files.list(inner) == std::vector<std::string>{"a"});
  REQUIRE(!files.rename(inner / "a", inner / "c"));
  REQUIRE(!files.sync_directory(inner));
  CHECK(*files.list(inner) == std::vector<std::string>{"c"});
  REQUIRE(!files.remove(inner / "c"));
  CHECK(files.list(inner)->empty());
}

TEST_CASE_FIXTURE(fixture, "an error names the file and the cause") {
  auto missing = path("missing");
  for (auto& text : {to_string(files.open(missing).error()), to_string(files.remove(missing)),
                     to_string(files.rename(missing, path("f"))), to_string(files.list(missing).error()),
                     to_string(files.sync_directory(missing)), to_string(files.create(missing / "f").error())}) {
    CHECK(text.contains(missing.string()));
    CHECK(text.contains("No such file"));
  }
  REQUIRE(files.create(path("f")));
  CHECK(to_string(files.make_directory(path("f"))).contains("is not a directory"));
  CHECK(to_string(files.make_directory(path("f") / "")).contains("is not a directory"));
  CHECK(to_string(files.make_directory(path("f") / "g")).contains((path("f") / "g").string()));
  CHECK(to_string(files.make_directory("/proc/none")).contains("/proc/none: cannot create"));
}

TEST_CASE_FIXTURE(fixture, "a failed atomic write keeps the previous content") {
  REQUIRE(!write_atomically(files, path("f"), bytes_of("before")));
  CHECK(write_atomically(files, "/dev/full/f", bytes_of("x")));
  REQUIRE(!files.make_directory(path("f.new")));
  CHECK(write_atomically(files, path("f"), bytes_of("after")));
  CHECK(content_of(files, path("f")) == "before");
}

TEST_CASE_FIXTURE(fixture, "jobs of a lane run in order on one separate thread, and their completions are delivered") {
  threads around;
  auto here = std::this_thread::get_id();
  std::vector<uint64_t> done;
  std::set<std::thread::id> ids;
  for (uint64_t i = 0; i < 1000; ++i)
    files.submit(
      disk::lane::durable,
      [&, i]() -> caf::error {
        done.push_back(i);
        ids.insert(std::this_thread::get_id());
        return i % 10 == 0 ? caf::make_error(caf::sec::runtime_error, "injected") : caf::error{};
      },
      around.note(i));
  files.finish();
  CHECK(done.size() == 1000);
  CHECK(std::is_sorted(done.begin(), done.end()));
  CHECK(ids.size() == 1);
  CHECK_FALSE(ids.contains(here));
  CHECK(around.all_completed() == done);
  CHECK(around.failures == 100);
}

TEST_CASE_FIXTURE(fixture, "a durable write does not wait for work in the background") {
  std::atomic<bool> written{false};
  std::atomic<int> found{0};
  files.submit(disk::lane::background,
               [&] {
                 written.wait(false);
                 ++found;
                 return caf::error{};
               },
               {});
  files.submit(disk::lane::durable,
               [&] {
                 written = true;
                 written.notify_all();
                 return caf::error{};
               },
               {});
  files.finish();
  CHECK(found == 1);
}

TEST_CASE_FIXTURE(fixture, "jobs from many threads all finish before the disk is destroyed") {
  std::atomic<int> done{0};
  {
    local_disk inner;
    std::vector<std::thread> askers;
    for (int i = 0; i < 4; ++i)
      askers.emplace_back([&] {
        for (int j = 0; j < 500; ++j)
          inner.submit(j % 2 ? disk::lane::durable : disk::lane::background,
                       [&] {
                         ++done;
                         return caf::error{};
                       },
                       {});
      });
    for (auto& asker : askers)
      asker.join();
  }
  CHECK(done == 2000);
}

TEST_CASE_FIXTURE(fixture, "a log on real files is written and read by both threads at once") {
  threads around;
  log_segments::options options{directory.path(), "test", "a", 64 << 10};
  auto read = std::make_shared<std::vector<block_ptr>>();
  {
    opened_log opened{files, options};
    REQUIRE(opened.log);
    auto where = opened.log->append(record_kind::pvalue, numbered(1)).where;
    REQUIRE(!opened.log->settle());
    for (int64_t i = 2; i <= 3000; ++i)
      opened.log->append(record_kind::pvalue, numbered(i));
    auto first = opened.log->next_write();
    REQUIRE(first);
    files.append(std::move(*first), around.note(1));
    auto back = opened.log->read({where}, read);
    files.submit(back.lane, std::move(back.run), around.note(2));
    files.submit(disk::lane::background, opened.log->mark().run, {});
    files.finish();
  }
  CHECK(around.all_completed().size() == 2);
  CHECK(around.failures == 0);
  REQUIRE(read->size() == 1);
  CHECK(number_of(read->front()) == 1);
  local_disk again;
  auto found = opened_log{again, options}.found;
  CHECK(found.size() > 100); // As many as fit into the first segment.
  CHECK(found == numbers(1, static_cast<int64_t>(found.size())));
}

TEST_CASE("a disk reports its free space, and a full disk is distinguished from other errors") {
  temporary_directory directory;
  local_disk files;
  auto free = files.free_bytes(directory.path());
  REQUIRE(free);
  CHECK(*free > 0);
  auto none = files.free_bytes(directory.path() / "none");
  REQUIRE(!none);
  CHECK_FALSE(is_disk_full(none.error()));
  if (!fs::exists("/dev/full"))
    return;
  auto full = files.open("/dev/full");
  REQUIRE(full);
  auto bytes = bytes_of("text");
  std::span<const std::byte> part{bytes};
  auto failure = (*full)->write(0, {&part, 1});
  CHECK(is_disk_full(failure));
  CHECK(caf::to_string(failure).contains("No space left on device"));
}

} // namespace synod::local_disk_test
