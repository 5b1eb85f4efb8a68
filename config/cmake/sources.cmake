# The functions with which a CMakeLists.txt describes its targets.

# On x86, -O2 implies two options for the CPU. GCC rejects a precompiled header if they differ. Clang and other CPUs lack the first.
include(CheckCXXCompilerFlag)
check_cxx_compiler_flag("-munroll-only-small-loops -mvzeroupper" SYNOD_HAS_IMPLIED_OPTIONS)
set(SYNOD_COLD_OPTIONS -Og)
if(SYNOD_HAS_IMPLIED_OPTIONS)
  list(APPEND SYNOD_COLD_OPTIONS -munroll-only-small-loops -mvzeroupper)
endif()

# synod_sources(TARGET [GROUP NAME] [COLD] PATH ...)
# Adds sources to a target, except those that it has already. A PATH is a file, a pattern such as *.cpp, or a directory with all
# sources below it. Each build looks for new files.
#
# With SYNOD_UNITY, the sources of one call are compiled as one translation unit, which instantiates shared templates once. A change in
# any source or header of that group compiles all of it again, so split a group that takes more than about 30 s. CMake's own unity
# builds use absolute paths. These groups do not, so a compiler cache recognizes them in another checkout.
#
# COLD marks a group that has no notable share in the time of a command, such as option parsing. An optimized build gives that group
# only -Og, which compiles faster and shares the precompiled header.
function(synod_sources target)
  cmake_parse_arguments(PARSE_ARGV 1 given COLD GROUP "")
  synod_find_sources(sources ${given_UNPARSED_ARGUMENTS})
  get_property(earlier TARGET ${target} PROPERTY SOURCES)
  synod_find_sources(earlier ${earlier})
  list(REMOVE_ITEM sources ${earlier})
  target_sources(${target} PRIVATE ${sources})
  if(NOT SYNOD_UNITY)
    return()
  endif()

  string(JOIN - unit ${target} ${given_GROUP})
  set(unit ${CMAKE_CURRENT_BINARY_DIR}/${unit}.cpp)
  if(unit IN_LIST earlier)
    message(FATAL_ERROR "each call of synod_sources for ${target} needs a GROUP of its own")
  endif()
  file(REAL_PATH ${CMAKE_CURRENT_BINARY_DIR} directory) # Relative paths start from here, even if build/ is a link.
  set(content "")
  foreach(source IN LISTS sources)
    get_source_file_property(skips_header ${source} SKIP_PRECOMPILE_HEADERS)
    if(skips_header)
      set_source_files_properties(${unit} TARGET_DIRECTORY ${target} PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
    endif()
    file(RELATIVE_PATH path ${directory} ${source})
    string(APPEND content "#include \"${path}\"\n")
  endforeach()
  file(CONFIGURE OUTPUT ${unit} CONTENT "@content@" @ONLY)
  target_sources(${target} PRIVATE ${unit})
  set_source_files_properties(${sources} TARGET_DIRECTORY ${target} PROPERTIES HEADER_FILE_ONLY ON)
  string(TOUPPER "${CMAKE_BUILD_TYPE}" build_type)
  if(given_COLD AND CMAKE_CXX_FLAGS_${build_type} MATCHES "-O[23]")
    set_source_files_properties(${unit} TARGET_DIRECTORY ${target} PROPERTIES COMPILE_OPTIONS "${SYNOD_COLD_OPTIONS}")
  endif()
endfunction()

# Sets `result` to the absolute paths of the sources that the further arguments name.
function(synod_find_sources result)
  string(REGEX REPLACE "([[*?])" "[\\1]" here "${CMAKE_CURRENT_SOURCE_DIR}") # The path of the checkout is no pattern.
  set(sources "")
  foreach(path IN LISTS ARGN)
    get_filename_component(matches ${path} ABSOLUTE)
    if(IS_DIRECTORY ${matches})
      file(GLOB_RECURSE matches CONFIGURE_DEPENDS ${here}/${path}/*.cpp)
    elseif(path MATCHES "\\*[^/]*$")
      file(GLOB matches CONFIGURE_DEPENDS ${here}/${path})
    endif()
    list(APPEND sources ${matches})
  endforeach()
  list(FILTER sources EXCLUDE REGEX "/\\.[^/]*$") # Editors leave hidden files.
  list(REMOVE_DUPLICATES sources)
  set(${result} ${sources} PARENT_SCOPE)
endfunction()

# synod_headers(TARGET DIRECTORY HEADER ...)
# Makes headers of a directory part of the installed interface.
function(synod_headers target directory)
  get_filename_component(directory ${directory} ABSOLUTE)
  file(RELATIVE_PATH directory ${PROJECT_SOURCE_DIR} ${directory})
  list(TRANSFORM ARGN PREPEND ${SYNOD_INCLUDE}/synod/${directory}/ OUTPUT_VARIABLE headers)
  target_sources(${target} PUBLIC FILE_SET api TYPE HEADERS BASE_DIRS ${SYNOD_INCLUDE} FILES ${headers})
endfunction()

# synod_public_headers(TARGET NAME ...)
# Provides each api/NAME.hpp of the current directory as <synod/NAME.hpp>.
function(synod_public_headers target)
  set(generated ${PROJECT_BINARY_DIR}/generated)
  foreach(name IN LISTS ARGN)
    configure_file(api/${name}.hpp ${generated}/synod/${name}.hpp COPYONLY)
    target_sources(${target} PUBLIC FILE_SET api TYPE HEADERS BASE_DIRS ${generated} FILES ${generated}/synod/${name}.hpp)
  endforeach()
endfunction()

# synod_library(NAME)
# Adds the target synod_NAME, which users link as synod::NAME, on top of synod::synod. Its public header is <synod/NAME.hpp>.
function(synod_library name)
  add_library(synod_${name} STATIC)
  add_library(synod::${name} ALIAS synod_${name})
  set_target_properties(synod_${name} PROPERTIES EXPORT_NAME ${name})
  if(NOT PROJECT_IS_TOP_LEVEL AND NOT SYNOD_INSTALL) # A library that a program links is still built.
    set_target_properties(synod_${name} PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
  target_link_libraries(synod_${name} PUBLIC synod)
  target_precompile_headers(synod_${name} REUSE_FROM synod_messages)
  synod_public_headers(synod_${name} ${name})
endfunction()

# synod_program(NAME LIBRARY ...)
# Adds a program whose main function is in NAME/main.cpp.
function(synod_program name)
  add_executable(${name} ${name}/main.cpp)
  target_link_libraries(${name} PRIVATE ${ARGN})
  target_precompile_headers(${name} REUSE_FROM synod_messages)
endfunction()
