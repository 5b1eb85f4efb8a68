# A separate project that uses an installed Synod:
#   cmake -B build -DCMAKE_PREFIX_PATH=PREFIX_OF_SYNOD && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(scheduler LANGUAGES C CXX)
find_package(synod REQUIRED)

add_library(jobs STATIC clocks.cpp exporter.cpp scheduler.cpp)
target_link_libraries(jobs PUBLIC synod::gateway)
target_precompile_headers(jobs PRIVATE <synod/role.hpp>) # A role's compile time is mostly that of CAF's headers.

add_executable(scheduler main.cpp)
target_link_libraries(scheduler PRIVATE jobs)

add_executable(scheduler-dev dev.cpp)
target_link_libraries(scheduler-dev PRIVATE jobs synod::web_ui)

add_executable(submit submit.cpp)
target_link_libraries(submit PRIVATE synod::synod)

add_executable(scheduler-sim simulate.cpp workload.cpp)
target_link_libraries(scheduler-sim PRIVATE jobs synod::simulation)
