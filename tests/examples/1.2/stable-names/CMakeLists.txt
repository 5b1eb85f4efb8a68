# A separate project that uses an installed Synod:
#   cmake -B build -DCMAKE_PREFIX_PATH=PREFIX_OF_SYNOD && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(stable-names LANGUAGES C CXX)
find_package(synod 1.2 REQUIRED)

add_executable(stable-names stable_names.cpp)
target_link_libraries(stable-names PRIVATE synod::simulation synod::synod)
