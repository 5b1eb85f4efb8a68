# A separate project that uses an installed Synod:
#   cmake -B build -DCMAKE_PREFIX_PATH=PREFIX_OF_SYNOD && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(bank LANGUAGES C CXX)
find_package(synod REQUIRED)

add_library(bank STATIC auditor.cpp bank.cpp offices.cpp payer.cpp)
target_link_libraries(bank PUBLIC synod::gateway)
target_precompile_headers(bank PRIVATE <synod/role.hpp>) # A role's compile time is mostly that of CAF's headers.
add_library(bank-main OBJECT main.cpp)
target_link_libraries(bank-main PUBLIC bank synod::control synod::web_ui)
foreach(program bank-node bank-dev bank-ctl)
  add_executable(${program})
  target_link_libraries(${program} PRIVATE bank-main)
endforeach()

add_executable(bank-sim simulate.cpp)
target_link_libraries(bank-sim PRIVATE bank synod::simulation)
