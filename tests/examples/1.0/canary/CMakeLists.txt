# A separate project that uses an installed Synod:
#   cmake -B build -DCMAKE_PREFIX_PATH=PREFIX_OF_SYNOD && cmake --build build
cmake_minimum_required(VERSION 3.25)
project(canary LANGUAGES C CXX)
find_package(synod REQUIRED)

function(add_program name run)
  add_executable(${name} canary.cpp)
  target_compile_definitions(${name} PRIVATE RUN=${run})
  target_link_libraries(${name} PRIVATE synod::gateway synod::web_ui synod::simulation synod::store)
endfunction()

add_program(canary-dev run_dev)
add_program(canary-node run_node)
add_program(canary-sim simulation::run_simulator)
