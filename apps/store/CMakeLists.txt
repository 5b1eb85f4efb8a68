# The gateway serves any state machine, so it needs no store. import/ is a part of synod::control.
synod_library(gateway)
target_link_libraries(synod_gateway PRIVATE $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>)
synod_sources(synod_gateway with_gateway.cpp gateway protocol waiting)
synod_headers(synod_gateway . with_gateway.hpp)
synod_headers(synod_gateway protocol redis_text.hpp)
if(NOT SYNOD_STORE)
  return()
endif()

synod_library(store)
synod_import(synod::mpfr mpfr mpfr.h)
# The installed target names MPFR only to the linker, so that users of the other targets need none.
target_link_libraries(synod_store PUBLIC synod_gateway PRIVATE $<BUILD_INTERFACE:synod::mpfr> $<INSTALL_INTERFACE:mpfr>)
find_path(SYNOD_SIP_HASH_INCLUDE highwayhash/sip_hash.h REQUIRED) # SipHash needs only this header.
target_include_directories(synod_store SYSTEM PRIVATE ${SYNOD_SIP_HASH_INCLUDE})
synod_sources(synod_store GROUP state with_store.cpp collections changes state)
synod_sources(synod_store GROUP commands commands)
synod_sources(synod_store GROUP scripts scripts)
include(scripts/lua.cmake)
synod_headers(synod_store . with_store.hpp)
if(NOT SYNOD_APPS)
  return()
endif()

foreach(server synod-dev synod-node)
  synod_program(${server} synod_store synod_web_ui ${allocator})
  if(allocator)
    target_sources(${server} PRIVATE synod-node/memory.cpp)
  endif()
endforeach()
set_source_files_properties(synod-node/memory.cpp PROPERTIES SKIP_PRECOMPILE_HEADERS ON)

# synod-bench is a library too, because its parts have unit tests.
find_package(Boost CONFIG REQUIRED)
add_library(synod_bench STATIC)
synod_sources(synod_bench synod-bench/command_source.cpp synod-bench/latencies.cpp)
target_link_libraries(synod_bench PUBLIC synod Boost::boost)
target_precompile_headers(synod_bench REUSE_FROM synod_messages)

add_executable(synod-bench)
synod_sources(synod-bench synod-bench/connection.cpp synod-bench/load.cpp synod-bench/main.cpp synod-bench/report.cpp)
target_link_libraries(synod-bench PRIVATE synod_bench synod::hiredis synod::uv CLI11::CLI11 nlohmann_json::nlohmann_json)
target_precompile_headers(synod-bench REUSE_FROM synod_messages)
