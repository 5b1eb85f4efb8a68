# synod_sources(TARGET GROUP [COLD] SOURCE ...)
# Adds sources to a target. With SYNOD_UNITY, they are compiled as one translation unit, which instantiates shared templates once.
# GROUP names that unit, and must be unique in the target. COLD marks a unit that has no notable share in the time of a command,
# such as option parsing. An optimized build gives that unit only -O1, which compiles about 20 % faster.
#
# A change in any source or header of a group compiles the whole group again, so keep a group's compile time near 20 s.
# Sources that include actors/role/environment.hpp depend on most interfaces of the roles. They have separate groups.
#
# CMake's own unity builds use absolute paths. These groups do not, so a compiler cache recognizes them in another checkout.
function(synod_sources target group)
  cmake_parse_arguments(PARSE_ARGV 2 is COLD "" "")
  set(sources ${is_UNPARSED_ARGUMENTS})
  target_sources(${target} PRIVATE ${sources})
  if(NOT SYNOD_UNITY)
    return()
  endif()
  set(unit ${CMAKE_CURRENT_BINARY_DIR}/${target}-${group}.cpp)
  set(text "")
  string(TOUPPER "${CMAKE_BUILD_TYPE}" build_type)
  if(is_COLD AND CMAKE_CXX_FLAGS_${build_type} MATCHES "-O[23]")
    # A precompiled header is valid for one optimization level only. The unit reads it as text, for its `extern template` lines.
    set_source_files_properties(${unit} PROPERTIES SKIP_PRECOMPILE_HEADERS ON COMPILE_OPTIONS -O1)
    string(APPEND text "#include \"synod/messages/precompiled.hpp\"\n")
  endif()
  file(REAL_PATH ${CMAKE_CURRENT_BINARY_DIR} here) # Relative paths start from here, even if build/ is a link.
  foreach(source IN LISTS sources)
    get_filename_component(path ${source} ABSOLUTE)
    file(RELATIVE_PATH path ${here} ${path})
    string(APPEND text "#include \"${path}\"\n")
    get_source_file_property(skips_header ${source} SKIP_PRECOMPILE_HEADERS)
    if(skips_header)
      set_source_files_properties(${unit} PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
    endif()
  endforeach()
  set_source_files_properties(${sources} PROPERTIES HEADER_FILE_ONLY ON)
  file(CONFIGURE OUTPUT ${unit} CONTENT "${text}" @ONLY)
  target_sources(${target} PRIVATE ${unit})
endfunction()
