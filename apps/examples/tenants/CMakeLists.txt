# A separate project that uses an installed Synod:
#   cmake -B build -DCMAKE_PREFIX_PATH=PREFIX_OF_SYNOD && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(tenants LANGUAGES C CXX)
find_package(synod REQUIRED)

add_executable(tenants main.cpp)
target_link_libraries(tenants PRIVATE synod::sqlite)
