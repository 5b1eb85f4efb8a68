#include "synod/apps/library/process/process.hpp"

#include "temporary_directory.hpp"

#include "string_machine.hpp"
#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/apps/library/command_line/command_line.hpp"

#include <doctest/doctest.h>

#include <sstream>

namespace synod::process_test {

using namespace synod::test;

namespace {

/// A process whose node has an additional role that fails to start.
struct fixture {
  int start(std::function<caf::expected<caf::actor>(const role_context&)> spawn) {
    known.add(role_definition{"broken", "does not start", {}, std::move(spawn)});
    auto config = parse_cluster(R"(cluster = "test"
auto-bootstrap = true
[[node]]
name = "a"
address = "127.0.0.1:7301"
roles = ["replica", "leader", "acceptor", "broken"]
)",
                                "file.conf", known);
    REQUIRE(config);
    config->nodes[0].address.port = 0; // No peer connects.
    auto subject = std::make_shared<process>(program_registry{&known, nullptr}, *config, process_options{});
    try {
      subject->start([this](const std::string& name) { return directory.path() / name; });
    } catch (const start_error& why) {
      errors << "error: " << why.what() << "\n";
      return why.is_bad_input() ? exit_status::bad_arguments : exit_status::failed;
    }
    subject->stop();
    return exit_status::clean;
  }

  registry known = test::with_strings();
  temporary_directory directory;
  std::ostringstream errors;
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a node does not start if spawning a role returns an error") {
  CHECK(start([](const role_context&) -> caf::expected<caf::actor> {
          return caf::make_error(caf::sec::runtime_error, "there is no sun");
        })
        == 1);
  CHECK(errors.str() == "error: node a: role broken failed to start: there is no sun\n");
}

TEST_CASE_FIXTURE(fixture, "a node does not start if spawning a role throws") {
  CHECK(start([](const role_context&) -> caf::expected<caf::actor> { throw std::runtime_error{"no thread for it"}; }) == 1);
  CHECK(errors.str() == "error: node a: role broken failed to start: no thread for it\n");
}

TEST_CASE_FIXTURE(fixture, "a node does not start if a role quits during its initialization") {
  CHECK(start([](const role_context& context) -> caf::expected<caf::actor> {
          return context.environment->system().spawn( // With an argument: see local_disk_test.cpp.
            [](caf::event_based_actor* self, int) { self->quit(caf::make_error(caf::sec::runtime_error, "it is too late")); }, 0);
        })
        == 1);
  CHECK(errors.str() == "error: node a: role broken failed to start: the actor stopped or does not respond: it is too late\n");
}

TEST_CASE_FIXTURE(fixture, "a node does not start if a role throws during its initialization") {
  CHECK(start([](const role_context& context) -> caf::expected<caf::actor> {
          return context.environment->system().spawn(
            [](caf::event_based_actor*, int) -> caf::behavior { throw std::runtime_error{"a bad day"}; }, 0);
        })
        == 1);
  CHECK(
    errors.str().starts_with("error: node a: role broken failed to start: the actor stopped or does not respond: runtime error"));
}

} // namespace synod::process_test
