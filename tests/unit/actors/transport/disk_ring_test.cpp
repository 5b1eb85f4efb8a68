#include "temporary_directory.hpp"

#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/transport/system_config.hpp"

#include <doctest/doctest.h>

#include <unistd.h>

#include <array>
#include <atomic>
#include <future>
#include <thread>

namespace synod::disk_ring_test {

using namespace synod::test;
using namespace std::chrono_literals;

namespace {

struct fixture {
  static constexpr size_t file_bytes = 4u << 20;

  fixture() {
    REQUIRE(!write_atomically(files, path, std::vector<std::byte>(file_bytes, std::byte{'-'})));
    file = std::move(*files.open_to_append(path));
  }

  /// Returns the next `size` bytes to append.
  disk::records records(size_t size) {
    std::string text(size, static_cast<char>('a' + expected.size() % 23));
    disk::records records{file, expected.size(), size, {}};
    expected += text;
    records.parts = [this, text = std::make_shared<std::string>(std::move(text))] {
      ++(loop.in_loop() ? in_ring : in_thread);
      auto bytes = std::as_bytes(std::span{*text});
      return std::vector<std::span<const std::byte>>{bytes.first(bytes.size() / 3), bytes.subspan(bytes.size() / 3)};
    };
    return records;
  }

  /// Runs on the loop's thread, with the number of a completed job.
  using continuation = std::function<void(uint64_t number, const caf::error& failure)>;
  disk::completion call(uint64_t number) {
    return {role, [this, number](auto& failure) { then(number, failure); }};
  }
  void start(continuation continuation) {
    then = std::move(continuation);
    role = system.spawn([](caf::event_based_actor*) -> caf::behavior {
      return {[](const io_completed& completed) { completed.then(completed.failure); }};
    });
    call(0).notify({});
  }

  void check_content() {
    std::string found(expected.size(), ' ');
    REQUIRE(!file->read(0, std::as_writable_bytes(std::span{found})));
    CHECK(found == expected);
  }

  bool has_ring() const { return !loop.ring().problem(); }

  system_config settings;
  caf::actor_system system{settings};
  loop_scheduler& loop = loop_scheduler::of(system);
  temporary_directory directory;
  std::filesystem::path path = directory.path() / "f";
  local_disk files{&loop};
  std::shared_ptr<disk::file> file;
  std::string expected;
  std::atomic<int> in_ring{0}, in_thread{0};
  caf::actor role;
  continuation then;
};

} // namespace

TEST_CASE("a ring write is synced before it completes") {
  io_uring_sqe entry{};
  std::array<std::byte, 4096> block{};
  disk_ring::prepare(entry, 7, 8192, block);
  CHECK(entry.opcode == IORING_OP_WRITE);
  CHECK((entry.rw_flags & RWF_DSYNC) != 0);
  CHECK(entry.fd == 7);
  CHECK(entry.off == 8192);
  CHECK(entry.len == block.size());
}

TEST_CASE_FIXTURE(fixture, "appends from the event loop are written in order, through the ring where possible") {
  const std::vector<size_t> sizes{4, 100, 4000, 4096, 1, 8191, sizeof(staging_buffer) + 100, 50'000, 4096, 7};
  std::promise<uint64_t> failed;
  start([&](uint64_t number, auto& failure) {
    if (failure || number == sizes.size())
      return failed.set_value(failure ? number : 0);
    std::this_thread::sleep_for(1ms); // Lets the lane's thread become idle.
    files.append(records(sizes[number]), call(number + 1));
  });
  CHECK(failed.get_future().get() == 0);
  check_content();
  CHECK(in_ring + in_thread >= static_cast<int>(sizes.size()));
  CHECK(in_thread >= 1); // The largest append exceeds the ring's buffer.
  if (has_ring())
    CHECK(in_ring >= 1);
}

TEST_CASE_FIXTURE(fixture, "a batch of the default limit passes through the ring") {
  std::promise<void> done;
  start([&](uint64_t number, auto& failure) {
    if (failure || number == 3) // Several attempts, because the ring needs the lane's thread to be idle.
      return done.set_value();
    files.append(records((1u << 20) + 200), call(number + 1));
  });
  done.get_future().get();
  check_content();
  if (has_ring())
    CHECK(in_ring >= 1);
}

TEST_CASE_FIXTURE(fixture, "jobs submitted during a ring write run after it, in order") {
  std::vector<uint64_t> completed;
  std::promise<void> done;
  start([&](uint64_t number, auto&) {
    completed.push_back(number);
    if (number == 300)
      return done.set_value();
    if (number % 3 > 0)
      return;
    files.append(records(1000), call(number + 1));
    files.append(records(10), call(number + 2));
    files.submit(disk::lane::durable, [] { return caf::error{}; }, call(number + 3));
  });
  done.get_future().get();
  CHECK(completed.size() == 301);
  CHECK(std::is_sorted(completed.begin(), completed.end()));
  check_content();
}

TEST_CASE_FIXTURE(fixture, "finish waits for the ring's write") {
  std::promise<void> request;
  start([&](uint64_t, auto&) {
    files.append(records(10'000), {});
    files.append(records(10), {});
    request.set_value();
  });
  request.get_future().get();
  files.finish();
  check_content();
}

TEST_CASE_FIXTURE(fixture, "nothing is appended after a failed append") {
  CHECK(file->appended(caf::make_error(caf::sec::runtime_error, "injected")));
  CHECK(to_string(records(10).append()).contains("an earlier write"));
  std::promise<caf::error> reported;
  start([&](uint64_t number, auto& failure) {
    if (number == 1)
      return reported.set_value(failure);
    files.append(records(10), call(1));
  });
  CHECK(reported.get_future().get());
  std::byte first{};
  REQUIRE(!file->read(0, {&first, 1}));
  CHECK(first == std::byte{'-'});
}

TEST_CASE("a ring reports the error number of a failed write") {
  int failure = EBADF;
  // Use a separate thread: closing a ring later interrupts the thread that created it, which could disturb other tests.
  std::thread{[&] {
    disk_ring subject;
    if (subject.problem())
      return;
    alignas(4096) static std::array<std::byte, 4096> block{};
    auto closed = ::dup(0);
    ::close(closed);
    failure = 0;
    if (subject.write(closed, 0, block, [&](int number) { failure = number; }))
      subject.finish();
  }}.join();
  CHECK(failure == EBADF);
}

} // namespace synod::disk_ring_test
