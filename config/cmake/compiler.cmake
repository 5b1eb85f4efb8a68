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

  # A project that uses Synod may have chosen any standard and warnings, so this source needs neither C++11 nor an extension.
  try_compile(has_current_library
    SOURCE_FROM_CONTENT library.cpp "#include <version>\n#if _GLIBCXX_RELEASE < 16\n#error\n#endif\nint main() {}\n" NO_CACHE)
  if(NOT has_current_library)
    message(FATAL_ERROR "Synod needs the C++ library of GCC 16, but ${CMAKE_CXX_COMPILER} uses another one. "
      "Clang selects it with the option --gcc-install-dir=DIRECTORY, where DIRECTORY contains GCC's libgcc.a.")
  endif()
endblock()
