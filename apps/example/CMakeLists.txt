# A separate project that uses an installed Synod:
#   cmake -B build -DCMAKE_PREFIX_PATH=PREFIX_OF_SYNOD && cmake --build build
cmake_minimum_required(VERSION 3.25)
project(bank LANGUAGES CXX)
find_package(synod REQUIRED)

add_library(bank STATIC auditor.cpp bank.cpp offices.cpp payer.cpp)
target_link_libraries(bank PUBLIC synod::synod)
foreach(program bank-node bank-dev)
  add_executable(${program} main.cpp)
  target_link_libraries(${program} PRIVATE bank)
endforeach()

add_executable(bank-sim simulate.cpp)
target_link_libraries(bank-sim PRIVATE bank synod::simulation)
