add_library(scenarios STATIC)
synod_sources(scenarios scenarios)
target_include_directories(scenarios PUBLIC ..)
target_link_libraries(scenarios PUBLIC synod_simulation synod_store)
synod_unoptimized(scenarios)
if(SYNOD_MIMALLOC)
  synod_import(synod::mimalloc mimalloc mimalloc.h)
  target_link_libraries(scenarios PUBLIC synod::mimalloc)
endif()

add_executable(regression-sim regression_sim.cpp)
target_link_libraries(regression-sim PRIVATE scenarios)
synod_unoptimized(regression-sim)
synod_link_first(regression-sim synod_store ${simulator_libraries})

add_test(NAME short-series COMMAND synod-sim --seed=1 --runs=30)
add_test(NAME scenarios COMMAND regression-sim --scenario=all --seed=1 --runs=2)

add_executable(find-mutants)
synod_sources(find-mutants find_mutants.cpp mutants.cpp mutants)
target_link_libraries(find-mutants PRIVATE example_jobs scenarios)
synod_unoptimized(find-mutants)
synod_link_first(find-mutants synod_store ${simulator_libraries})

add_test(NAME transcripts COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check-transcripts $<TARGET_FILE:synod-sim>)
add_test(NAME coverage-marks COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check-coverage-marks $<TARGET_FILE:regression-sim>)
add_test(NAME further-scenarios COMMAND regression-sim --scenario=all --seed=9 --runs=22)
add_test(NAME disk-sweep COMMAND synod-sim --sweep --seed=13) # Three nodes with all roles, which take snapshots and truncate their logs.
add_test(NAME mutants COMMAND find-mutants --seeds ${CMAKE_CURRENT_SOURCE_DIR}/mutants.md)
set_tests_properties(coverage-marks PROPERTIES LABELS coverage-marks TIMEOUT 3000)
set_tests_properties(further-scenarios disk-sweep mutants PROPERTIES LABELS extended TIMEOUT 3000)
if(SYNOD_FUZZERS) # That build has the sanitizers, and runs ten times slower.
  add_test(NAME sanitized-series COMMAND synod-sim --seed=1 --runs=30 --virtual-seconds=20)
endif()
