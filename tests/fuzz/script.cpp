// Fuzzes the sandbox of scripts. Two state machines with different histories must agree on the reply and on the work.
// Sanitizers distort memory and instructions, so script_costs.cpp checks those with the same grammar.
#include "apps/store/scripts/scripts_fixture.hpp"
#include "script_grammar.hpp"

#include <cstdlib>

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static synod::test::scripts_fixture replicas[2];
  std::vector<std::string> command{"EVAL", ""};
  for (auto letter : std::string_view{reinterpret_cast<const char*>(data), size}) {
    if (letter == '\n')
      command.emplace_back();
    else
      command.back().push_back(letter);
  }
  command[1] = synod::test::source_for(command[1]);
  command.insert(command.begin() + 2, "0");
  replicas[1].run({"SCRIPT", "LOAD", command[1]});
  std::string results[2];
  for (size_t i = 0; i < 2; ++i) {
    replicas[i].run({"SCRIPT", "FLUSH"});
    replicas[i].subject.bounds().script_work = 3'000'000;
    replicas[i].at(1000);
    results[i] = replicas[i].run(command);
    results[i] += std::to_string(replicas[i].subject.budget().left());
  }
  if (results[0] != results[1])
    std::abort();
  return 0;
}
