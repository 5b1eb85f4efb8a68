# Finds the dependencies of Synod's libraries. Used by Synod's own build and by the installed synod-config.cmake.

# Defines an imported target for a library whose Debian package has no CMake files.
function(synod_import target library header)
  if(TARGET ${target})
    return()
  endif()
  string(MAKE_C_IDENTIFIER "SYNOD_${library}" variable)
  find_library(${variable}_LIBRARY ${library} REQUIRED)
  find_path(${variable}_INCLUDE ${header} REQUIRED)
  mark_as_advanced(${variable}_LIBRARY ${variable}_INCLUDE)
  add_library(${target} UNKNOWN IMPORTED GLOBAL)
  set_target_properties(${target} PROPERTIES IMPORTED_LOCATION ${${variable}_LIBRARY}
    INTERFACE_INCLUDE_DIRECTORIES ${${variable}_INCLUDE})
endfunction()

# The transport derives from CAF's internal classes, which differ between versions.
function(synod_check_caf)
  find_path(SYNOD_caf_core_INCLUDE caf/all.hpp)
  set(problem "none is installed")
  if(EXISTS "${SYNOD_caf_core_INCLUDE}/caf/config.hpp")
    file(STRINGS "${SYNOD_caf_core_INCLUDE}/caf/config.hpp" version REGEX "^#define CAF_VERSION 1706$")
    if(version)
      return()
    endif()
    set(problem "${SYNOD_caf_core_INCLUDE}/caf has another version")
  endif()
  unset(SYNOD_caf_core_INCLUDE CACHE) # The next run searches again.
  message(FATAL_ERROR "Synod needs the C++ Actor Framework (CAF) 0.17.6, but ${problem}. On Debian and Ubuntu, install libcaf-dev. "
    "Elsewhere, use the container in Synod's .devcontainer/, or build CAF's tag 0.17.6 and name its prefix in CMAKE_PREFIX_PATH.")
endfunction()

synod_check_caf() # First, because CAF is the dependency that most systems lack.
include(CMakeFindDependencyMacro)
find_dependency(Threads)
find_dependency(spdlog)
find_dependency(absl)
find_package(SQLite3 3.40 QUIET) # Only programs that link synod::sqlite need it.
if(SQLite3_FOUND AND NOT TARGET synod::sqlite3) # The name of CMake's own target depends on its version.
  add_library(synod::sqlite3 INTERFACE IMPORTED GLOBAL)
  target_include_directories(synod::sqlite3 INTERFACE ${SQLite3_INCLUDE_DIRS})
  target_link_libraries(synod::sqlite3 INTERFACE ${SQLite3_LIBRARIES})
endif()
synod_import(synod::boost_context boost_context boost/context/fiber.hpp)
synod_import(synod::caf_core caf_core caf/all.hpp)
synod_import(synod::caf_io caf_io caf/io/all.hpp)
# Cap'n Proto's own CMake package can be loaded only once, so it is left to the user's project.
synod_import(synod::capnp capnp capnp/message.h)
synod_import(synod::kj kj kj/common.h)
synod_import(synod::crypto crypto openssl/hmac.h)
find_path(SYNOD_hiredis_INCLUDE hiredis/hiredis.h) # Only programs that link synod::control need it.
if(SYNOD_hiredis_INCLUDE)
  synod_import(synod::hiredis hiredis hiredis/hiredis.h)
endif()
synod_import(synod::ssl ssl openssl/ssl.h)
synod_import(synod::toml tomlplusplus toml++/toml.h)
synod_import(synod::uring uring liburing.h)
synod_import(synod::uv uv uv.h)
synod_import(synod::xxhash xxhash xxhash.h)
