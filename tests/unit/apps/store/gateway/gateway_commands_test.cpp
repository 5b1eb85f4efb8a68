#include "synod/apps/store/gateway/gateway_commands.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/store/gateway/gateway_role.hpp"
#include "synod/apps/store/gateway/local_commands.hpp"
#include "synod/apps/store/state/machine.hpp"

#include <doctest/doctest.h>

#include <algorithm>

namespace synod::gateway_commands_test {

namespace {

const std::vector<command_spec> machine_commands{
  {"get", 2, command_spec::read}, {"echo", 9, command_spec::write}, {"add", -2, command_spec::write}};

} // namespace

TEST_CASE("a command is found by its name in any case") {
  gateway_commands table{local_commands(), machine_commands};
  REQUIRE(table.find("GeT"));
  CHECK(table.find("GeT")->how == gateway_command::kind::machine);
  REQUIRE(table.find("ping"));
  CHECK(table.find("ping")->how == gateway_command::kind::local);
  CHECK(table.find("ge") == nullptr);
  CHECK(table.find("") == nullptr);
  CHECK(table.find("getx") == nullptr);
  CHECK(table.find(std::string(65, 'g')) == nullptr);
  CHECK(table.find(std::string(100'000, 'g')) == nullptr);
}

TEST_CASE("the gateway's command wins if the state machine has one with the same name") {
  gateway_commands table{local_commands(), machine_commands};
  CHECK(table.size() == local_commands().size() + machine_commands.size() - 1);
  REQUIRE(table.find("echo"));
  CHECK(table.find("echo")->spec.arity == 2);
}

TEST_CASE("commands are sorted by name") {
  gateway_commands table{local_commands(), machine_commands};
  CHECK(std::is_sorted(table.begin(), table.end(), [](auto& a, auto& b) { return std::string_view{a.spec.name} < b.spec.name; }));
}

TEST_CASE("a positive arity is the exact number of arguments, and a negative one the minimum") {
  gateway_commands table{{}, machine_commands};
  CHECK(table.find("get")->spec.accepts_count(2));
  CHECK_FALSE(table.find("get")->spec.accepts_count(3));
  CHECK_FALSE(table.find("add")->spec.accepts_count(1));
  CHECK(table.find("add")->spec.accepts_count(2));
  CHECK(table.find("add")->spec.accepts_count(7));
}

TEST_CASE("every local command has a function or subcommands with functions") {
  auto check = [](const gateway_command& command) {
    auto replies = command.how == gateway_command::kind::local || command.how == gateway_command::kind::immediate
                   || command.how == gateway_command::kind::info;
    CHECK_MESSAGE(replies == (command.answer || command.subcommands), command.spec.name);
  };
  for (auto& local_command : local_commands()) {
    check(local_command);
    if (local_command.subcommands)
      for (auto& part : local_command.subcommands())
        check(part);
  }
}

TEST_CASE("a subcommand is found by two words, and a wrong one gets Redis's error") {
  gateway_commands table{local_commands(), machine_commands};
  auto look_up = [&](std::vector<std::string_view> args) { return table.look_up(args); };
  CHECK(look_up({"CLIENT", "Id"}).command == table.find("client|id"));
  CHECK_FALSE(look_up({"CLIENT", "ID"}).error);
  CHECK(look_up({"CLIENT", "ID", "x"}).error == "ERR wrong number of arguments for 'client|id' command");
  CHECK(look_up({"CLIENT"}).error == "ERR wrong number of arguments for 'client' command");
  CHECK(look_up({"CLIENT", "nope"}).error == "ERR unknown subcommand 'nope'. Try CLIENT HELP.");
  CHECK_FALSE(look_up({"COMMAND"}).error);
  CHECK(look_up({"client|id", "x"}).error == "ERR unknown command 'client|id', with args beginning with: 'x' ");
}

TEST_CASE("the error for an unknown command quotes at most 128 bytes of its name and of its arguments") {
  gateway_commands table{local_commands(), machine_commands};
  std::string longer(200, 'x');
  std::vector<std::string_view> args{longer, {"a\0b", 3}, longer, "more"};
  auto error = table.look_up(args).error;
  CHECK(error
        == "ERR unknown command '" + std::string(128, 'x') + "', with args beginning with: 'a' '" + std::string(124, 'x') + "' ");
}

TEST_CASE("a command of the state machine that a local command hides is reported") {
  std::vector<command_spec> all{{"info", -1, command_spec::read}, {"echo", 2, command_spec::read}};
  CHECK(text_of(shadowed_command({all})).contains("command 'echo'"));
  all.pop_back();
  CHECK_FALSE(shadowed_command({all}));
  all = {{"info", 2, command_spec::read}};
  CHECK(shadowed_command({all}));
}

TEST_CASE("INFO is a local command if the state machine has no INFO") {
  CHECK(gateway_commands{local_commands(), machine_commands}.find("info")->how == gateway_command::kind::local);
  std::vector<command_spec> with_info{{"info", -1, command_spec::read}};
  CHECK(gateway_commands{local_commands(), with_info}.find("info")->how == gateway_command::kind::info);
}

} // namespace synod::gateway_commands_test
