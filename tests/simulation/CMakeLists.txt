add_executable(find-mutants)
synod_sources(find-mutants
  find_mutants.cpp
  mutants.cpp
)
add_subdirectory(mutants)
target_include_directories(find-mutants PRIVATE ..)
target_link_libraries(find-mutants PRIVATE example_jobs)
target_precompile_headers(find-mutants REUSE_FROM synod_messages)
add_test(NAME mutants COMMAND find-mutants --seeds ${CMAKE_CURRENT_SOURCE_DIR}/mutants.md)
add_test(NAME simulation COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check $<TARGET_FILE:synod-sim>)
add_test(NAME scenarios COMMAND synod-sim --scenario=all --seed=1 --runs=30)
# A short simulation with new seeds, for builds that run ten times slower.
add_test(NAME short-simulation COMMAND synod-sim --runs=30 --virtual-seconds=20)
set_tests_properties(mutants simulation PROPERTIES TIMEOUT 900 RUN_SERIAL ON) # Each uses all processors.
