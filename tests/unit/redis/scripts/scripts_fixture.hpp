// A key-value state machine in the version with scripts.
#pragma once

#include "redis/store/key_value_fixture.hpp"

namespace synod::test {

struct scripts_fixture : collections_fixture {
  static constexpr const char* work_error = "-ERR the script exceeds the work limit";

  scripts_fixture() { subject.use_version(key_value::version_with_scripts); }

  std::string eval(const std::string& source) { return run({"EVAL", source, "0"}); }
};

} // namespace synod::test
