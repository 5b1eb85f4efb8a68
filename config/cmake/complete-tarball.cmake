# Turns the result of `cmake --install` into programs that run from any directory. cpack runs this script before packing.
set(root ${CPACK_TEMPORARY_INSTALL_DIRECTORY})
file(GLOB programs ${root}/bin/synod-*)
if(NOT root OR NOT programs)
  message(FATAL_ERROR "no program is installed in ${root}/bin")
endif()
file(REMOVE_RECURSE ${root}/include ${root}/lib ${root}/share/synod) # The C++ library would need the build host's packages.
file(MAKE_DIRECTORY ${root}/lib ${root}/licenses)

# The host provides glibc, which loads the host's modules for name resolution, and OpenSSL, which needs its security updates.
file(GET_RUNTIME_DEPENDENCIES EXECUTABLES ${programs} RESOLVED_DEPENDENCIES_VAR libraries
  PRE_EXCLUDE_REGEXES "^ld-linux" "^lib(c|dl|m|pthread|rt|gcc_s|stdc[+][+]|crypto|ssl)[.]so")
# The programs contain the code of these static libraries and headers. Boost's notice comes with Boost.Context.
set(packages libcli11-dev libhighwayhash-dev liblua5.1-0-dev lua-bitop-dev lua-cjson-dev nlohmann-json3-dev)
foreach(library IN LISTS libraries)
  cmake_path(GET library FILENAME name)
  file(REAL_PATH ${library} library)
  file(COPY_FILE ${library} ${root}/lib/${name})
  execute_process(COMMAND dpkg-query --search ${library} OUTPUT_VARIABLE owner COMMAND_ERROR_IS_FATAL ANY)
  string(REGEX MATCH "^[^:]+" package "${owner}")
  list(APPEND packages ${package})
endforeach()
include(${CMAKE_CURRENT_LIST_DIR}/compiler-libraries.cmake)
synod_add_compiler_libraries(${root}/lib ${root}/licenses/gcc ${programs})

# Unlike RUNPATH, RPATH also applies to the libraries' own dependencies. The Debian package has another one.
execute_process(COMMAND patchelf --force-rpath --set-rpath $ORIGIN/../lib ${programs} COMMAND_ERROR_IS_FATAL ANY)

file(COPY_FILE ${CPACK_SYNOD_SOURCE}/LICENSE ${root}/LICENSE)
list(REMOVE_DUPLICATES packages)
foreach(package IN LISTS packages)
  file(COPY_FILE /usr/share/doc/${package}/copyright ${root}/licenses/${package})
endforeach()
file(COPY /usr/share/common-licenses DESTINATION ${root}/licenses) # Debian's notices refer to these full texts.
execute_process(COMMAND dpkg-query --show [[--showformat=${Package}: apt-get source ${source:Package}=${source:Version}\n]] ${packages}
  OUTPUT_FILE ${root}/licenses/sources.txt COMMAND_ERROR_IS_FATAL ANY)
