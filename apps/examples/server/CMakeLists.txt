# A separate project that uses an installed Synod:
#   cmake -B build -DCMAKE_PREFIX_PATH=PREFIX_OF_SYNOD && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(server LANGUAGES C CXX)
find_package(synod REQUIRED)
find_package(CLI11 REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(httplib REQUIRED IMPORTED_TARGET cpp-httplib)

add_executable(server main.cpp)
target_link_libraries(server PRIVATE synod::synod CLI11::CLI11 PkgConfig::httplib)
