# A separate project that uses an installed Synod:
#   cmake -B build -DCMAKE_PREFIX_PATH=PREFIX_OF_SYNOD && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(coroutines LANGUAGES C CXX)
find_package(synod REQUIRED)
find_package(Boost CONFIG REQUIRED)

add_executable(coroutines main.cpp)
target_link_libraries(coroutines PRIVATE synod::synod Boost::headers)
