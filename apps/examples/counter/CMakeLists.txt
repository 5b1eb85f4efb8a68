# A separate project that uses an installed Synod:
#   cmake -B build -DCMAKE_PREFIX_PATH=PREFIX_OF_SYNOD && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(counter LANGUAGES C CXX)
find_package(synod REQUIRED)

add_executable(counter counter.cpp)
target_link_libraries(counter PRIVATE synod::synod)

add_executable(counter-sim simulate.cpp)
target_link_libraries(counter-sim PRIVATE synod::simulation)
