synod_sources(unit-tests
  lua_constants_test.cpp
  lua_heap_test.cpp
  script_limits_test.cpp
  scripts_test.cpp
  whole_scripts_test.cpp
)
