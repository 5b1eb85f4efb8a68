# A separate project that uses an installed Synod:
#   cmake -B build -DCMAKE_PREFIX_PATH=PREFIX_OF_SYNOD && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(experiments LANGUAGES C CXX)
find_package(synod REQUIRED)

add_executable(experiments main.cpp)
target_compile_options(experiments PRIVATE -O1) # The simulator shares inline functions with this program.
target_link_libraries(experiments PRIVATE synod::simulation synod::store synod::web_ui)
target_precompile_headers(experiments PRIVATE <synod/role.hpp>) # A role's compile time is mostly that of CAF's headers.
