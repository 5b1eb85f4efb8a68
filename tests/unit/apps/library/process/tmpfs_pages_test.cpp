#include "synod/apps/library/process/tmpfs_pages.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"

#include <doctest/doctest.h>
#include <spdlog/fmt/fmt.h>

#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>

namespace synod::tmpfs_pages_test {

namespace fs = std::filesystem;

struct one_page {
  ~one_page() { pages.remove(made.token); }

  tmpfs_pages pages{{"/dev/shm"}};
  shared_pages::named_page made = *pages.create(0);
  fs::path path = fmt::format("/dev/shm/synod-page-{:016x}", made.token);
};

TEST_CASE_FIXTURE(one_page, "a page keeps its content until it is removed") {
  made.page->slot = 7;
  made.page.reset();
  CHECK(pages.find(made.token)->slot == 7);
  CHECK_FALSE(pages.find(made.token + 1));
  pages.remove(made.token);
  CHECK_FALSE(pages.find(made.token));
}

TEST_CASE_FIXTURE(one_page, "a page in use exists, but no other process gets it") {
  CHECK(pages.exists(made.token));
  CHECK_FALSE(pages.find(made.token));
  CHECK_FALSE(pages.exists(made.token + 1));
}

TEST_CASE_FIXTURE(one_page, "a file that this user has not created as a page counts as none") {
  made.page.reset();
  SUBCASE("another size") {
    fs::resize_file(path, 0);
  }
  SUBCASE("another owner") {
    if (::chown(path.c_str(), ::geteuid() + 1, ::getegid()) != 0) // Only root can do that.
      return;
  }
  SUBCASE("a pipe") {
    fs::remove(path);
    REQUIRE(::mkfifo(path.c_str(), 0600) == 0);
  }
  one_page other;
  other.made.page.reset();
  SUBCASE("a link") {
    fs::remove(path);
    fs::create_symlink(other.path, path);
  }
  CHECK_FALSE(pages.find(made.token));
}

TEST_CASE_FIXTURE(one_page, "a forked child cannot change a page") {
  auto child = ::fork();
  if (child == 0) {
    std::signal(SIGSEGV, [](int) { ::_exit(0); });
    made.page->slot = 1;
    ::_exit(0);
  }
  ::waitpid(child, nullptr, 0);
  CHECK(made.page->slot == 0);
}

TEST_CASE_FIXTURE(one_page, "a page is found in any directory, and created in that of its place") {
  made.page.reset();
  tmpfs_pages others{{"/missing", "/dev/shm"}};
  CHECK(others.find(made.token));
  CHECK(text_of(others.create(0).error()) == "/missing: No such file or directory");
  auto second = others.create(1);
  REQUIRE(second);
  CHECK(pages.exists(second->token));
  pages.remove(second->token);
}

} // namespace synod::tmpfs_pages_test
