synod_sources(unit-tests
  script_limits_test.cpp
  scripts_test.cpp
  whole_scripts_test.cpp
)
