# Schemas are compiled into build/.../generated/synod/messages.
set(schemas configuration paxos replica client leadership reminder facts node log snapshot interruption)
set(generated_root ${PROJECT_BINARY_DIR}/generated)
set(out ${generated_root}/synod/messages)
file(MAKE_DIRECTORY ${out})
foreach(schema ${schemas})
  add_custom_command(
    OUTPUT ${out}/${schema}.capnp.c++ ${out}/${schema}.capnp.h
    COMMAND capnp compile -oc++:${out} --src-prefix=${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/${schema}.capnp
    DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${schema}.capnp ${CMAKE_CURRENT_SOURCE_DIR}/configuration.capnp ${CMAKE_CURRENT_SOURCE_DIR}/paxos.capnp ${CMAKE_CURRENT_SOURCE_DIR}/client.capnp
    VERBATIM)
  list(APPEND generated ${out}/${schema}.capnp.c++)
  list(APPEND generated_headers ${out}/${schema}.capnp.h)
endforeach()

add_library(synod_messages STATIC)
set_target_properties(synod_messages PROPERTIES EXPORT_NAME messages)
add_library(synod::messages ALIAS synod_messages)
set_source_files_properties(${generated} PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
target_compile_features(synod_messages PUBLIC cxx_std_23)
target_link_libraries(synod_messages PUBLIC synod::capnp synod::kj synod::xxhash synod::caf_core spdlog::spdlog Threads::Threads)
target_link_options(synod_messages INTERFACE LINKER:${SYNOD_CAF_WRAP})
target_precompile_headers(synod_messages PRIVATE <synod/messages/precompiled.hpp>) # No absolute path, so that checkouts share the compiler cache.
set_source_files_properties(precompiled.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON) # Compiles at the same time as the header.

# This source is compiled alone, so that a new version number compiles nothing else.
target_sources(synod_messages PRIVATE versions.cpp)
set_source_files_properties(versions.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON COMPILE_DEFINITIONS SYNOD_VERSION="${PROJECT_VERSION}")

synod_sources(synod_messages precompiled.cpp ${generated} *.cpp)
synod_headers(synod_messages . ballot.hpp batch.hpp caf_spawn.hpp caf_version.hpp configuration.hpp cpp_standard.hpp facts.hpp hash_key.hpp
  interruption.hpp message.hpp operations.hpp packed_reply.hpp position.hpp reserved_commands.hpp roles.hpp status.hpp varint.hpp versions.hpp)
target_sources(synod_messages PUBLIC FILE_SET api TYPE HEADERS BASE_DIRS ${generated_root} FILES ${generated_headers})

# Every source that includes Cap'n Proto needs this correction, also the generated sources of a program's own schemas.
include(CheckSourceCompiles)
block()
  set(CMAKE_REQUIRED_LIBRARIES synod::capnp synod::kj)
  check_source_compiles(CXX "#include <capnp/blob.h>\nint main() {}" SYNOD_CAPNP_COMPILES)
endblock()
if(NOT SYNOD_CAPNP_COMPILES)
  target_include_directories(synod_messages SYSTEM PUBLIC
    $<BUILD_INTERFACE:${SYNOD_INCLUDE}/synod/messages/old_capnp> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}/synod-old-capnp>)
endif()
