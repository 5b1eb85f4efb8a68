# Refuses a compiler that is too old, which would otherwise report hundreds of errors in the sources.
block()
  set(minimum_GNU 16)
  set(minimum_Clang 22)
  set(minimum "${minimum_${CMAKE_CXX_COMPILER_ID}}")
  if(minimum AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS minimum)
    message(FATAL_ERROR "Synod needs GCC 16, or Clang 22 with the C++ library of GCC 16, but ${CMAKE_CXX_COMPILER} has version "
      "${CMAKE_CXX_COMPILER_VERSION}. Synod's config/scripts/install-toolchain installs GCC 16. Then remove the build directory. "
      "Do not put /usr into CMAKE_PREFIX_PATH, because CMake then prefers the system's compiler.")
  endif()
endblock()

include(CheckSourceCompiles)
check_source_compiles(CXX "#include <version>\nstatic_assert(_GLIBCXX_RELEASE >= 16);\nint main() {}" SYNOD_HAS_CURRENT_LIBRARY)
if(NOT SYNOD_HAS_CURRENT_LIBRARY)
  unset(SYNOD_HAS_CURRENT_LIBRARY CACHE) # The next run checks again.
  message(FATAL_ERROR "Synod needs the C++ library of GCC 16, but ${CMAKE_CXX_COMPILER} uses another one. "
    "Clang selects it with the option --gcc-install-dir=DIRECTORY, where DIRECTORY contains GCC's libgcc.a.")
endif()
