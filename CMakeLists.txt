cmake_minimum_required(VERSION 4.4)
project(synod VERSION 1.2.0 LANGUAGES C CXX
  DESCRIPTION "A replicated state machine: Paxos Made Moderately Complex as typed actors")
include(config/cmake/compiler.cmake)
include(CMakeDependentOption)
include(GNUInstallDirs)

# As a subproject, Synod builds only the libraries that are linked, offers no store, and enables no compiler warnings.
option(SYNOD_STORE "Build the store for Redis applications and its servers, which need Lua and MPFR" ${PROJECT_IS_TOP_LEVEL})
option(SYNOD_APPS "Build the executables" ${PROJECT_IS_TOP_LEVEL})
cmake_dependent_option(SYNOD_TESTS "Build the tests and their dependencies" ${PROJECT_IS_TOP_LEVEL} SYNOD_APPS OFF)
option(SYNOD_INSTALL "Generate install rules" ${PROJECT_IS_TOP_LEVEL})
string(COMPARE NOTEQUAL "${CMAKE_SOURCE_DIR}" "${PROJECT_SOURCE_DIR}" is_subproject)
option(SYNOD_UNITY "Compile several sources together: a whole build takes a third of the time, a small change takes longer" ${is_subproject})
option(SYNOD_WERROR "Stop at compiler warnings" OFF)
option(SYNOD_HARDENING "Use Debian's hardening flags" ${PROJECT_IS_TOP_LEVEL})
option(SYNOD_FUZZERS "Build the fuzz targets; needs Clang and the address sanitizer" OFF)
option(SYNOD_MIMALLOC "Link the servers and the simulator with the allocator mimalloc" ON)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # Synod has no modules, and scanning would preprocess each source twice.
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
# Plugins can link the libraries. Programs get the same options, because they share the precompiled header.
add_compile_options(-fPIC -fno-semantic-interposition)
add_compile_options(-Wno-cpp) # Debian's Abseil includes <ciso646>, which has a #warning.
if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  find_program(CCACHE ccache)
  if(CCACHE)
    # Ignore the path of the checkout, so that all checkouts share cached results. The compiler may be a script that calls GCC.
    string(REPLACE GNU gcc compiler_type ${CMAKE_CXX_COMPILER_ID})
    string(TOLOWER ${compiler_type} compiler_type)
    set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1 CCACHE_DEPEND=1
      CCACHE_COMPILERTYPE=${compiler_type} "CCACHE_COMPILERCHECK=%compiler% --version"
      CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${CCACHE})
  endif()
  add_compile_options(-ffile-prefix-map=${PROJECT_SOURCE_DIR}=.) # Debuggers find sources from the checkout's top directory.
  add_compile_options(-Wall -Wextra -Wpedantic -Wnon-virtual-dtor)
  if(SYNOD_WERROR)
    add_compile_options(-Werror)
  endif()
  if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    add_compile_options(-Wshadow=local)
    add_compile_options(--param=ggc-min-heapsize=1000000) # The compiler saves time by collecting garbage only above 1 GB.
  else()
    add_compile_options(-Wno-c2y-extensions) # The macros of CAF and doctest use __COUNTER__.
  endif()
endif()
if(PROJECT_IS_TOP_LEVEL AND NOT CMAKE_CXX_FLAGS MATCHES -fsanitize)
  # Otherwise a program that needs one function of a group of sources contains most of the library.
  add_compile_options(-ffunction-sections -fdata-sections)
  add_link_options(LINKER:--gc-sections)
endif()
if(SYNOD_HARDENING)
  include(config/cmake/hardening.cmake)
endif()
if(SYNOD_FUZZERS)
  add_compile_options(-fsanitize-coverage=inline-8bit-counters,pc-table) # Tracing comparisons too would slow down all other tests.
endif()

include(config/cmake/synod-dependencies.cmake)
include(config/cmake/sources.cmake)
find_package(CLI11 REQUIRED)

# Symbolic links make include paths the same in this tree and in an installation: synod/DIRECTORY/FILE.
set(SYNOD_INCLUDE ${PROJECT_BINARY_DIR}/include)
file(REMOVE_RECURSE ${SYNOD_INCLUDE}) # Contains only links.
file(MAKE_DIRECTORY ${SYNOD_INCLUDE}/synod)
foreach(directory actors apps messages)
  file(CREATE_LINK ${PROJECT_SOURCE_DIR}/${directory} ${SYNOD_INCLUDE}/synod/${directory} SYMBOLIC)
endforeach()

set(SYNOD_CAF_WRAP --wrap=_ZN3caf4core24init_global_meta_objectsEv) # Refuses a later CAF; see messages/roles.cpp.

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
