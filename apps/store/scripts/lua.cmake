# Combines Debian's static Lua, cjson and bit into one object file of the library. Their code stays as it is, but:
# - Their calls of the functions in `metered` go to synod_metered_NAME (metered_lua.cpp, metered_numbers.cpp).
# - Their own functions get the prefix synod_, so that a program can link another Lua. lua_names.hpp has a macro for each one.
# - Their references to the standard streams go to metered_lua.cpp, because a shared library could not link them.
# - On arm64, patch-arm64 replaces the instructions whose results differ from those on x86-64.
set(metered
  luaD_call luaD_poscall luaD_precall luaD_throw luaF_findupval luaH_get luaH_getn luaH_getnum luaH_getstr luaH_next luaH_set
  luaH_setnum luaH_setstr luaS_newlstr luaX_token2str lua_checkstack lua_getstack lua_tointeger free malloc memcmp realloc strcoll strtod strtoul
  __snprintf_chk __sprintf_chk acos asin atan atan2 cos cosh exp fmod log log10 pow sin sinh tan tanh)
# All other imports must be in this list, because a new one could give other results on another replica.
set(unmetered
  # These have the same results on every host, because scripts run in the C locale.
  __ctype_b_loc __ctype_tolower_loc __ctype_toupper_loc __errno_location __longjmp_chk __vsnprintf_chk _setjmp
  ceil floor frexp ldexp localeconv memchr memcpy memset modf sqrt
  strcat strchr strcmp strcpy strcspn strlen strncasecmp strncat strncmp strncpy strpbrk strstr
  # These serve only fatal errors, and functions that sandbox.cpp removes or replaces.
  __assert_fail __fprintf_chk __stack_chk_fail __stack_chk_guard __vfprintf_chk abort exit
  fclose feof ferror fopen fputc fputs fread freopen fwrite getc rand srand stderr stdin stdout strerror ungetc)
set(used lua_newstate luaopen_base luaopen_bit luaopen_cjson luaopen_math luaopen_string luaopen_table)

find_path(SYNOD_LUA_INCLUDE lua5.1/lua.hpp REQUIRED)
set(archives "")
foreach(name lua5.1-cjson lua5.1-bitop lua5.1)
  find_library(SYNOD_${name}_LIBRARY lib${name}.a REQUIRED)
  list(APPEND archives ${SYNOD_${name}_LIBRARY})
endforeach()
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${archives} ${CMAKE_CURRENT_LIST_DIR}/patch-arm64)

find_program(SYNOD_GNU_LINKER ld.bfd REQUIRED) # LLD would also redirect the calls within an object file.
set(object ${CMAKE_CURRENT_BINARY_DIR}/lua.o)
list(TRANSFORM metered PREPEND --wrap= OUTPUT_VARIABLE redirections)
list(TRANSFORM used PREPEND --undefined=)
set(link ${SYNOD_GNU_LINKER} --relocatable ${redirections} ${used} ${archives} -o ${object}.new)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "^(aarch64|arm64)$")
  file(WRITE ${object}.ld "SECTIONS { .text 0 : { . += 256; *(.text) } }") # space for the patches
  execute_process(COMMAND ${link} --script=${object}.ld COMMAND_ERROR_IS_FATAL ANY)
  string(REGEX REPLACE "ld.bfd$" "" binutils ${SYNOD_GNU_LINKER})
  execute_process(COMMAND ${CMAKE_CURRENT_LIST_DIR}/patch-arm64 ${object}.new "${binutils}" COMMAND_ERROR_IS_FATAL ANY)
else()
  execute_process(COMMAND ${link} COMMAND_ERROR_IS_FATAL ANY)
endif()
# Code that is compiled as C23 against glibc 2.38 or later calls strtoul by this name.
execute_process(COMMAND ${CMAKE_OBJCOPY} --redefine-sym=__isoc23_strtoul=__wrap_strtoul ${object}.new COMMAND_ERROR_IS_FATAL ANY)
execute_process(COMMAND ${CMAKE_NM} --extern-only ${object}.new OUTPUT_VARIABLE symbols COMMAND_ERROR_IS_FATAL ANY)

string(REGEX MATCHALL " [Uvw] [^\n]+" unknown "${symbols}")
list(TRANSFORM unknown REPLACE "^ . (__wrap_)?" "")
# _FORTIFY_SOURCE replaces NAME by __NAME_chk. That variant of a metered function stays unknown, because it would bypass the meter.
list(TRANSFORM unmetered REPLACE "(.+)" "__\\1_chk" OUTPUT_VARIABLE fortified)
list(REMOVE_ITEM unknown ${metered} ${unmetered} ${fortified})
if(unknown)
  list(JOIN unknown ", " unknown)
  message(FATAL_ERROR "this build of Lua imports ${unknown}, so scripts could get other results; use the packages of Debian 12 or 13, "
    "or examine each function and add it to a list in ${CMAKE_CURRENT_LIST_FILE}")
endif()

set(renames --redefine-sym=stdin=synod_lua_stdin --redefine-sym=stdout=synod_lua_stdout --redefine-sym=stderr=synod_lua_stderr)
foreach(name IN LISTS metered)
  if(NOT symbols MATCHES " U __wrap_${name}\n")
    message(FATAL_ERROR "this build of Lua never calls ${name}, so scripts would get other results; use Debian's liblua5.1-0-dev")
  endif()
  string(REGEX REPLACE "^__" "" short ${name})
  list(APPEND renames --redefine-sym=__wrap_${name}=synod_metered_${short})
endforeach()
set(macros "")
string(REGEX MATCHALL " [BDRT] [^\n]+" definitions "${symbols}")
foreach(definition IN LISTS definitions)
  string(SUBSTRING "${definition}" 3 -1 name)
  list(APPEND renames --redefine-sym=${name}=synod_${name})
  string(APPEND macros "#define ${name} synod_${name}\n")
endforeach()
execute_process(COMMAND ${CMAKE_OBJCOPY} ${renames} ${object}.new COMMAND_ERROR_IS_FATAL ANY)
file(COPY_FILE ${object}.new ${object} ONLY_IF_DIFFERENT)
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/generated/synod/apps/store/scripts/lua_names.hpp CONTENT "${macros}")
target_sources(synod_store PRIVATE ${object})
target_include_directories(synod_store SYSTEM PRIVATE ${SYNOD_LUA_INCLUDE})
