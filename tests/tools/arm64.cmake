# The toolchain of the preset arm64. Run unpack-arm64 first.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
get_filename_component(CMAKE_SYSROOT ${CMAKE_CURRENT_LIST_DIR}/../../build/arm64-root ABSOLUTE)
execute_process(COMMAND g++ -dumpversion OUTPUT_VARIABLE gcc_version OUTPUT_STRIP_TRAILING_WHITESPACE)
set(CMAKE_C_COMPILER aarch64-linux-gnu-gcc-${gcc_version})
set(CMAKE_CXX_COMPILER aarch64-linux-gnu-g++-${gcc_version})
find_program(SYNOD_GNU_LINKER aarch64-linux-gnu-ld.bfd REQUIRED)
# With QEMU's default CPU, pointer authentication would take most of the time.
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64 -cpu neoverse-n1 -L ${CMAKE_SYSROOT})

set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
foreach(kind INCLUDE LIBRARY PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${CMAKE_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${CMAKE_SYSROOT}/usr/lib/aarch64-linux-gnu/pkgconfig)

# The preset optimizes little, to save time. The store gets the level of a release, at which the compiler fuses arithmetic.
function(synod_optimize_store)
  if(TARGET synod_store)
    target_compile_options(synod_store PRIVATE -O2)
    set_target_properties(synod_store PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
  endif()
endfunction()
cmake_language(DEFER CALL synod_optimize_store)
