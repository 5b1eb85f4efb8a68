#include "synod/apps/library/embedding/run.hpp"

#include "temporary_directory.hpp"

#include "string_machine.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/transport/tcp.hpp"

#include <doctest/doctest.h>

#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <fstream>
#include <tuple>

namespace synod::run_test {

using namespace synod::test;

namespace {

constexpr unsigned timeout_seconds = 30;

/// Runs a one-node cluster with an additional role in a child process.
struct fixture {
  fixture() {
    REQUIRE(::pipe(ready_pipe.data()) == 0);
    auto free = listen_at({"127.0.0.1", 0}, 1).value();
    ::close(free.socket);
    std::ofstream{scratch.path() / "cluster.conf"} << "cluster = \"test\"\nauto-bootstrap = true\n[[node]]\nname = \"a\"\n"
                                                   << "address = \"127.0.0.1:" << free.bound.port << "\"\n"
                                                   << "roles = [\"replica\", \"leader\", \"acceptor\", \"odd\"]\n";
  }
  ~fixture() {
    for (auto each : ready_pipe)
      ::close(each);
  }

  void start(int (*program)(const registry&, int, char**), std::vector<std::string> arguments,
             std::function<caf::expected<caf::actor>(const role_context&)> spawn) {
    std::filesystem::create_directory(scratch.path() / "tmp");
    child = ::fork();
    REQUIRE(child >= 0);
    if (child > 0)
      return;
    ::alarm(timeout_seconds);
    ::setenv("TMPDIR", (scratch.path() / "tmp").c_str(), 1);
    for (auto each : {STDOUT_FILENO, STDERR_FILENO})
      ::dup2(::open("/dev/null", O_WRONLY), each);
    auto known = test::with_strings();
    known.add(role_definition{"odd", "does not serve", {}, std::move(spawn)});
    arguments.insert(arguments.begin(), {"program", "--config-file=" + (scratch.path() / "cluster.conf").string()});
    std::vector<char*> pointers;
    for (auto& argument : arguments)
      pointers.push_back(argument.data());
    ::_exit(program(known, static_cast<int>(pointers.size()), pointers.data()));
  }
  void notify_parent() const { std::ignore = ::write(ready_pipe[1], "x", 1); }
  void wait_for_child() const {
    char got;
    REQUIRE(::read(ready_pipe[0], &got, 1) == 1);
  }
  /// Waits for the child. Returns its exit status, or -1 if a signal killed it.
  int status() const {
    int how = 0;
    REQUIRE(::waitpid(child, &how, 0) == child);
    return WIFEXITED(how) ? WEXITSTATUS(how) : -1;
  }

  temporary_directory scratch;
  std::array<int, 2> ready_pipe{};
  pid_t child = 0;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a signal stops a node that is still starting") {
  start(run_node, {"--node=a", "--data-dir=" + (scratch.path() / "a").string()},
        [this](const role_context&) -> caf::expected<caf::actor> {
          notify_parent();
          for (;;)
            ::pause();
        });
  wait_for_child();
  ::kill(child, SIGTERM);
  CHECK(status() == 0);
}

TEST_CASE_FIXTURE(fixture, "the temporary directory is deleted when the process exits early") {
  int expected = 0;
  std::function<caf::expected<caf::actor>(const role_context&)> spawn;
  SUBCASE("by a signal, before it is ready") {
    spawn = [this](const role_context&) -> caf::expected<caf::actor> {
      notify_parent();
      for (;;)
        ::pause();
    };
  }
  SUBCASE("by a signal, while a starting role writes to it") {
    spawn = [this](const role_context& context) -> caf::expected<caf::actor> {
      auto& host = *context.environment;
      for (int i = 0; i < 1000; ++i) // Makes the deletion slow enough for the role to notice it.
        std::ofstream{host.data_directory() / std::to_string(i)};
      notify_parent();
      for (int i = 0; std::filesystem::exists(host.data_directory() / std::to_string(i)); i = (i + 1) % 1000)
        std::ofstream{host.data_directory() / "output"};
      host.fatal("a file is missing");
      return caf::sec::runtime_error;
    };
  }
  SUBCASE("by a failure") {
    expected = 1;
    spawn = [this](const role_context& context) -> caf::expected<caf::actor> {
      notify_parent();
      context.environment->fatal("the test ends it");
      return caf::sec::runtime_error;
    };
  }
  start(run_dev, {}, spawn);
  wait_for_child();
  if (expected == 0)
    ::kill(child, SIGTERM);
  CHECK(status() == expected);
  CHECK(std::filesystem::is_empty(scratch.path() / "tmp"));
}

} // namespace synod::run_test
