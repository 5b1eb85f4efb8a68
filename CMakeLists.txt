cmake_minimum_required(VERSION 3.25)
project(synod VERSION 0.1.0 LANGUAGES C CXX
  DESCRIPTION "A replicated state machine: Paxos Made Moderately Complex as typed actors")
include(GNUInstallDirs)

# Inside another project Synod is its libraries, and warns of nothing.
option(SYNOD_APPS "Build the executables" ${PROJECT_IS_TOP_LEVEL})
option(SYNOD_TESTS "Build the tests, and what they need" ${PROJECT_IS_TOP_LEVEL})
option(SYNOD_INSTALL "Install what is built" ${PROJECT_IS_TOP_LEVEL})
option(SYNOD_UNITY "Compile several sources together: a whole build takes a third of the time, a small change takes longer" OFF)
option(SYNOD_WERROR "Stop at compiler warnings" OFF)
option(SYNOD_FUZZERS "Build the fuzz targets; needs Clang and the address sanitizer" OFF)
option(SYNOD_MIMALLOC "Link the servers with mimalloc, which keeps what they hold in huge pages" ON)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  find_program(CCACHE ccache)
  if(CCACHE)
    # Paths of this checkout do not count, so that every checkout finds what another one has compiled.
    set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
      CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${CCACHE})
  endif()
  add_compile_options(-ffile-prefix-map=${PROJECT_SOURCE_DIR}=.) # Debuggers find sources from the checkout's top folder.
  add_compile_options(-Wall -Wextra -Wpedantic -Wnon-virtual-dtor)
  if(SYNOD_WERROR)
    add_compile_options(-Werror)
  endif()
  if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    # GCC 12 warns of std::string's own insides where strings are joined.
    add_compile_options(-Wshadow=local -Wno-array-bounds -Wno-restrict -Wno-stringop-overflow)
  endif()
endif()
if(SYNOD_FUZZERS)
  add_compile_options(-fsanitize-coverage=inline-8bit-counters,pc-table) # Tracing comparisons too would slow down all other tests.
endif()
add_compile_definitions(SYNOD_VERSION="${PROJECT_VERSION}")

include(config/cmake/synod-dependencies.cmake)
include(config/cmake/unity.cmake)
find_package(CLI11 REQUIRED)

# One spelling of includes, here and for those who install the library: synod/FOLDER/FILE.
set(SYNOD_INCLUDE ${PROJECT_BINARY_DIR}/include)
file(REMOVE_RECURSE ${SYNOD_INCLUDE}) # Links, no more.
file(MAKE_DIRECTORY ${SYNOD_INCLUDE}/synod)
foreach(folder actors messages)
  file(CREATE_LINK ${PROJECT_SOURCE_DIR}/${folder} ${SYNOD_INCLUDE}/synod/${folder} SYMBOLIC)
endforeach()
file(CREATE_LINK ${PROJECT_SOURCE_DIR}/apps/synod-sim ${SYNOD_INCLUDE}/synod/simulation SYMBOLIC)

add_subdirectory(messages)
add_subdirectory(actors)
add_subdirectory(apps)
if(SYNOD_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
if(SYNOD_INSTALL)
  include(config/cmake/install.cmake)
endif()
