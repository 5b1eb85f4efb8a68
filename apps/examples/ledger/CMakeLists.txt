# A separate project that uses an installed Synod:
#   cmake -B build -DCMAKE_PREFIX_PATH=PREFIX_OF_SYNOD && cmake --build build
cmake_minimum_required(VERSION 3.25)
project(ledger LANGUAGES C CXX)
find_package(synod REQUIRED)

add_library(ledger-main OBJECT main.cpp)
target_link_libraries(ledger-main PUBLIC synod::sqlite synod::gateway synod::control)
foreach(program ledger-node ledger-ctl)
  add_executable(${program})
  target_link_libraries(${program} PRIVATE ledger-main)
endforeach()

add_executable(ledger-sim simulate.cpp)
target_link_libraries(ledger-sim PRIVATE synod::sqlite synod::simulation)
