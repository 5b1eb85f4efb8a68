# Adds the compiler's run-time libraries to the files that cpack packs. Those of Debian 12 and 13 are too old for the programs.

# Appends the license notice of these libraries to the file `notice`. The GPL requires directions to the sources of this very build.
function(synod_add_compiler_notice notice)
  execute_process(COMMAND g++ --version OUTPUT_VARIABLE compiler COMMAND_ERROR_IS_FATAL ANY)
  string(REGEX MATCH "[(][^\n]+" build "${compiler}")
  # Debian's common-licenses lack the exception, and some minimal systems omit documentation.
  set(exception "The text of the exception is at https://www.gnu.org/licenses/gcc-exception-3.1.html.")
  if(EXISTS /usr/share/doc/libgcc-s1/copyright)
    file(READ /usr/share/doc/libgcc-s1/copyright notices)
    if(notices MATCHES "GCC RUNTIME LIBRARY EXCEPTION\n.*requirements of the license of GCC[.]")
      set(exception "${CMAKE_MATCH_0}")
    endif()
  endif()
  file(APPEND ${notice} "\n---- Synod comes with libstdc++ and libgcc ----\n
These libraries are part of GCC ${build}.
Each release of Synod has their sources as synod-*-libstdcxx-*-sources.tar.
The sources of each release of GCC are also at
https://gcc.gnu.org/pub/gcc/releases/.
The patches and build scripts of conda-forge's builds are at
https://github.com/conda-forge/ctng-compilers-feedstock.

The copyright belongs to the Free Software Foundation. The license is the GNU
General Public License, version 3 or later, with the GCC Runtime Library
Exception, version 3.1. Debian has the GPL in /usr/share/common-licenses/GPL-3,
and the tarball in licenses/common-licenses/GPL-3.

${exception}\n")
endfunction()

# Copies the libraries that the programs load into `directory`, and appends their notice to the file `notice`.
function(synod_add_compiler_libraries directory notice)
  file(GET_RUNTIME_DEPENDENCIES EXECUTABLES ${ARGN} RESOLVED_DEPENDENCIES_VAR libraries
    PRE_INCLUDE_REGEXES "^lib(gcc_s|stdc[+][+])[.]so" PRE_EXCLUDE_REGEXES .)
  file(MAKE_DIRECTORY ${directory})
  foreach(library IN LISTS libraries)
    cmake_path(GET library FILENAME name)
    execute_process(COMMAND strip --strip-unneeded -o ${directory}/${name} ${library} COMMAND_ERROR_IS_FATAL ANY)
    execute_process(COMMAND patchelf --remove-rpath ${directory}/${name} COMMAND_ERROR_IS_FATAL ANY)
    file(CHMOD ${directory}/${name} PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
  endforeach()
  synod_add_compiler_notice(${notice})
endfunction()
