add_executable(calls-benchmark calls_benchmark.cpp)
target_link_libraries(calls-benchmark PRIVATE synod)
target_precompile_headers(calls-benchmark REUSE_FROM synod_messages)

add_test(NAME format COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check-format) # A script named `format` would shadow <format>.
set_tests_properties(format PROPERTIES SKIP_RETURN_CODE 77)
add_test(NAME source-mutants-match COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/source-mutants --check)
if(SYNOD_STORE AND NOT CMAKE_CROSSCOMPILING)
  cmake_path(GET SYNOD_lua5.1_LIBRARY PARENT_PATH lua_directory)
  add_test(NAME lua-imports COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lua-imports ${lua_directory})
endif()

find_path(SYNOD_CALLGRIND_INCLUDE valgrind/callgrind.h)
if(SYNOD_STORE AND SYNOD_CALLGRIND_INCLUDE)
  add_executable(fuzz-script-costs EXCLUDE_FROM_ALL ../fuzz/script_costs.cpp)
  target_include_directories(fuzz-script-costs PRIVATE ../unit)
  target_link_libraries(fuzz-script-costs PRIVATE synod_store)
  target_precompile_headers(fuzz-script-costs REUSE_FROM synod_messages)
endif()
