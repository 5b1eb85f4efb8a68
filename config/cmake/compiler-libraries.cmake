# Adds the compiler's run-time libraries to the files that cpack packs. Those of Debian 12 and 13 are too old for the programs.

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
  file(APPEND ${notice} "\n---- Synod comes with libstdc++ and libgcc ----\n
These libraries are part of GCC, and its release has their sources. Their copyright
belongs to the Free Software Foundation. Their license is the GNU General Public
License, version 3 or later (common-licenses/GPL-3), with the GCC Runtime Library
Exception, version 3.1.\n")
endfunction()
