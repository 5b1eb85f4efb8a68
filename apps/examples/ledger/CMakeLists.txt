# A separate project that uses an installed Synod:
#   cmake -B build -DCMAKE_PREFIX_PATH=PREFIX_OF_SYNOD && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(ledger LANGUAGES C CXX)
find_package(synod REQUIRED)

add_executable(ledger-node main.cpp)
target_link_libraries(ledger-node PRIVATE synod::sqlite synod::gateway)
add_executable(ledger-sim simulate.cpp)
target_link_libraries(ledger-sim PRIVATE synod::sqlite synod::simulation)
