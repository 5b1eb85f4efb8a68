# The examples, built in this tree for the tests. The test `installed` builds them as a user does.
set(scheduler ${PROJECT_SOURCE_DIR}/apps/examples/scheduler)
add_library(example_jobs STATIC)
synod_sources(example_jobs ${scheduler}/change_log.cpp ${scheduler}/scheduler_role.cpp ${scheduler}/workload.cpp)
target_include_directories(example_jobs PUBLIC ${PROJECT_SOURCE_DIR}/apps/examples)
target_link_libraries(example_jobs PUBLIC synod_simulation)

add_executable(counter ${PROJECT_SOURCE_DIR}/apps/examples/counter/counter.cpp)
add_executable(scheduler ${scheduler}/main.cpp)
add_executable(scheduler-sim ${scheduler}/simulate.cpp)
add_executable(submit ${scheduler}/submit.cpp)
foreach(program counter scheduler scheduler-sim submit)
  target_link_libraries(${program} PRIVATE example_jobs)
endforeach()
foreach(target example_jobs counter scheduler scheduler-sim submit)
  target_precompile_headers(${target} REUSE_FROM synod_messages)
endforeach()

add_test(NAME scheduler-simulation COMMAND scheduler-sim --seed=1 --runs=20)
