#include "synod/actors/node/config/credentials.hpp"

#include "temporary_directory.hpp"

#include <doctest/doctest.h>
#include <spdlog/sinks/ostream_sink.h>
#include <spdlog/spdlog.h>

#include <fstream>
#include <sstream>

namespace synod::credentials_test {

TEST_CASE("a changed file is loaded when it is stable, and an invalid one is reported once and changes nothing") {
  test::temporary_directory scratch;
  auto config = std::make_shared<cluster>();
  config->users_file = scratch.path() / "users";
  auto line = [](const char* name) { return name + (" read " + user_table::hash(name)) + "\n"; };
  std::ofstream{config->users_file} << line("a");
  std::ostringstream logged;
  credentials subject{config, std::make_shared<spdlog::logger>("a", std::make_shared<spdlog::sinks::ostream_sink_mt>(logged))};
  REQUIRE(!subject.load(true, true));
  auto users_after = [&](const std::string& content) {
    std::ofstream{config->users_file} << content;
    logged.str("");
    subject.poll();
    return subject.users()->size();
  };
  CHECK(users_after("") == 1); // An editor has truncated the file.
  CHECK(users_after(line("a") + line("b")) == 1);
  CHECK(users_after(line("a") + line("b")) == 2);
  for (auto is_reported : {false, true, false}) {
    CHECK(users_after("nonsense") == 2);
    CHECK((logged.str().contains("users-file was not reloaded")) == is_reported);
  }
}

} // namespace synod::credentials_test
