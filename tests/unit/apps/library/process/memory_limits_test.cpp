#include "temporary_directory.hpp"

#include "synod/apps/library/process/memory_limits.hpp"

#include <doctest/doctest.h>

#include <fstream>

namespace synod::memory_limits_test {

namespace {

struct fixture {
  void put(const char* file, const char* text) {
    create_directories((root.path() / file).parent_path());
    std::ofstream{root.path() / file} << text << '\n';
  }
  uint64_t lowest() const { return memory_limits{root.path()}.lowest().value_or(0); }

  test::temporary_directory root;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "the memory limit is the lowest of the host and all levels of cgroup v2, and may change") {
  const memory_limits subject{root.path()};
  CHECK_FALSE(subject.lowest());
  put("proc/meminfo", "MemTotal:      8 kB\nMemFree: 1 kB");
  put("proc/self/cgroup", "0::/slice/a:b");
  put("sys/fs/cgroup/slice/a:b/memory.max", "max");
  put("sys/fs/cgroup/slice/other/memory.max", "1");
  CHECK(subject.lowest() == 8192);
  put("sys/fs/cgroup/slice/a:b/memory.max", "7000");
  CHECK(subject.lowest() == 7000);
  put("sys/fs/cgroup/slice/memory.high", "6000");
  CHECK(subject.lowest() == 6000);
  put("sys/fs/cgroup/slice/memory.high", "9000");
  CHECK(subject.lowest() == 7000);
}

TEST_CASE_FIXTURE(fixture, "the replicas of a host share its memory, and those of a process share its cgroup") {
  cluster config;
  for (auto* host : {"127.0.0.1", "localhost", "elsewhere"})
    config.nodes.push_back({host, 0, {host, 1}, {}, {"replica"}});
  auto part_of = [&](const node_description* self) { return memory_limits{root.path()}.part_of(config, self); };
  CHECK(part_of(nullptr) == 0);
  put("proc/meminfo", "MemTotal: 12 kB");
  CHECK(part_of(&config.nodes[0]) == 6 << 10);
  CHECK(part_of(&config.nodes[2]) == 12 << 10);
  put("proc/self/cgroup", "0::/");
  put("sys/fs/cgroup/memory.max", "6000");
  CHECK(part_of(&config.nodes[0]) == 6000);
  CHECK(part_of(nullptr) == 2000);
  config.group = 0;
  config.group_count = 4;
  CHECK(part_of(&config.nodes[2]) == 3 << 10);
}

TEST_CASE_FIXTURE(fixture, "the memory limit of a cgroup namespace applies only to the processes in its cgroup") {
  put("sys/fs/cgroup/memory.max", "5000");
  put("proc/self/cgroup", "0::/");
  CHECK(lowest() == 5000);
  put("proc/self/cgroup", "0::/../other");
  CHECK(lowest() == 0);
}

TEST_CASE_FIXTURE(fixture, "the memory limit of cgroup v1 is found in a partial mount, and includes hidden ancestors") {
  put("proc/self/mountinfo", "broken\n36 32 0:33 /docker/x /my\\040groups rw shared:1 - cgroup cgroup rw,cpu,memory");
  put("proc/self/cgroup", "5:pids:/docker/x/other\n4:cpu,memory:/docker/x/service\n0::/");
  put("my groups/memory.limit_in_bytes", "9223372036854771712");
  put("my groups/other/memory.limit_in_bytes", "1");
  put("my groups/service/memory.limit_in_bytes", "4000");
  CHECK(lowest() == 4000);
  put("my groups/memory.stat", "cache 1\nhierarchical_memory_limit 3000");
  CHECK(lowest() == 3000);
}

} // namespace synod::memory_limits_test
