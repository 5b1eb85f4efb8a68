// A key-value state machine that runs scripts.
#pragma once

#include "redis/store/key_value_fixture.hpp"

namespace synod::test {

struct scripts_fixture : collections_fixture {
  static constexpr const char* work_error = "-ERR the script or transaction exceeds the work limit";

  scripts_fixture() { subject.bounds().script_work = 150'000'000; } // Endless scripts end sooner.

  std::string eval(const std::string& source) { return run({"EVAL", source, "0"}); }
};

} // namespace synod::test
