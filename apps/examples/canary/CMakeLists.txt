# A separate project that uses an installed Synod:
#   cmake -B build -DCMAKE_PREFIX_PATH=PREFIX_OF_SYNOD && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(canary LANGUAGES C CXX)
find_package(synod REQUIRED)

# A role's compile time is mostly that of CAF's headers, so all programs share one precompiled copy.
file(CONFIGURE OUTPUT empty.cpp CONTENT "")
add_library(headers OBJECT empty.cpp)
target_link_libraries(headers PRIVATE synod::simulation)
target_precompile_headers(headers PRIVATE <synod/role.hpp>)

function(add_program name run)
  add_executable(${name} canary.cpp)
  target_compile_definitions(${name} PRIVATE RUN=${run})
  target_link_libraries(${name} PRIVATE synod::gateway synod::web_ui synod::simulation synod::store)
  target_precompile_headers(${name} REUSE_FROM headers)
endfunction()

add_program(canary-dev run_dev)
add_program(canary-node run_node)
add_program(canary-sim simulation::run_simulator)
