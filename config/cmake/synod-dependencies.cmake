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

include(CMakeFindDependencyMacro)
find_dependency(Threads)
find_dependency(spdlog)
find_dependency(absl)
find_package(SQLite3 3.40 QUIET) # Only programs that link synod::sqlite need it.
synod_import(synod::boost_context boost_context boost/context/fiber.hpp)
synod_import(synod::caf_core caf_core caf/all.hpp)
synod_import(synod::caf_io caf_io caf/io/all.hpp)
# The transport derives from CAF's internal classes, which differ between versions.
file(STRINGS ${SYNOD_caf_core_INCLUDE}/caf/config.hpp synod_caf_version REGEX "^#define CAF_VERSION 1706$")
if(NOT synod_caf_version)
  message(FATAL_ERROR "Synod needs the C++ Actor Framework 0.17.6, but ${SYNOD_caf_core_INCLUDE}/caf has another version. "
    "Install Debian's libcaf-dev, or name that version's prefix in CMAKE_PREFIX_PATH, and use a new build directory.")
endif()
# Cap'n Proto's own CMake package can be loaded only once, so it is left to the user's project.
synod_import(synod::capnp capnp capnp/message.h)
synod_import(synod::kj kj kj/common.h)
synod_import(synod::crypto crypto openssl/hmac.h)
synod_import(synod::hiredis hiredis hiredis/hiredis.h)
synod_import(synod::ssl ssl openssl/ssl.h)
synod_import(synod::toml tomlplusplus toml++/toml.h)
synod_import(synod::uring uring liburing.h)
synod_import(synod::uv uv uv.h)
synod_import(synod::xxhash xxhash xxhash.h)
