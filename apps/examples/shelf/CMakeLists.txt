# A separate project that uses an installed Synod and Debian's librocksdb-dev:
#   cmake -B build -DCMAKE_PREFIX_PATH=PREFIX_OF_SYNOD && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(shelf LANGUAGES C CXX)
find_package(synod REQUIRED)
find_library(ROCKSDB rocksdb REQUIRED)

add_library(shelf STATIC shelf.cpp)
target_link_libraries(shelf PUBLIC synod::gateway ${ROCKSDB})
add_executable(shelf-node main.cpp)
target_link_libraries(shelf-node PRIVATE shelf)
add_executable(shelf-sim simulate.cpp)
target_link_libraries(shelf-sim PRIVATE shelf synod::simulation)
