#include "synod/actors/node/storage/private_directories.hpp"

#include <doctest/doctest.h>
#include <spdlog/sinks/ostream_sink.h>
#include <spdlog/spdlog.h>

#include <sstream>

namespace synod::private_directories_test {

namespace fs = std::filesystem;

namespace {

struct fixture {
  fixture() {
    auto pattern = (fs::temp_directory_path() / "synod-private-XXXXXX").string();
    REQUIRE(::mkdtemp(pattern.data()));
    top = pattern;
  }
  ~fixture() { fs::remove_all(top); }

  void create(std::initializer_list<const char*> names) const {
    for (auto* name : names) {
      fs::create_directory(top / name);
      fs::permissions(top / name, fs::perms::all);
    }
  }
  bool is_private(const char* name) const { return fs::status(top / name).permissions() == fs::perms::owner_all; }

  fs::path top;
  std::ostringstream logged;
  spdlog::logger log{"test", std::make_shared<spdlog::sinks::ostream_sink_st>(logged)};
};

} // namespace

TEST_CASE_FIXTURE(fixture, "all directories of a node become private, including a role's directory on another disk") {
  create({"data", "data/acceptor", "disk", "disk/state", "other"});
  fs::create_directory_symlink(top / "disk", top / "data/replica");
  fs::create_directory_symlink(top / "other", top / "disk/state/link");
  fs::create_directory_symlink(top / "other", top / "data/backups");
  make_private(top / "data", {"replica"}, log);
  for (auto* name : {"data", "data/acceptor", "disk", "disk/state"})
    CHECK_MESSAGE(is_private(name), name);
  CHECK_FALSE(is_private("other"));
  CHECK(logged.str().contains("other users can no longer access"));
  logged.str("");
  make_private(top / "data", {"replica"}, log);
  CHECK(logged.str().empty());
}

TEST_CASE_FIXTURE(fixture, "the parent of the groups becomes private, but a shared directory is only reported") {
  create({"own", "own/0", "own/1", "own/lost+found", "shared", "shared/0", "shared/photos"});
  make_parent_private(top / "own/0", log);
  CHECK(is_private("own"));
  CHECK(!logged.str().contains("can write"));
  make_parent_private(top / "shared/0", log);
  CHECK_FALSE(is_private("shared"));
  CHECK(logged.str().contains("other users can write into " + (top / "shared").string()));
}

} // namespace synod::private_directories_test
