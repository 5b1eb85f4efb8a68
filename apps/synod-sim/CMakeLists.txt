# The simulator is a library, so that tests and users can run it with their own roles.
add_library(synod_simulation STATIC)
set_target_properties(synod_simulation PROPERTIES EXPORT_NAME simulation)
add_library(synod::simulation ALIAS synod_simulation)
target_include_directories(synod_simulation INTERFACE $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}>)
target_link_libraries(synod_simulation PUBLIC synod PRIVATE synod::xxhash $<BUILD_INTERFACE:CLI11::CLI11>)
target_precompile_headers(synod_simulation REUSE_FROM synod_messages)
synod_sources(synod_simulation hosts
  end_checks.cpp invariants.cpp invariants_of_roles.cpp nemesis.cpp plan.cpp processes.cpp resp_client.cpp run.cpp
  session_client.cpp shrink.cpp simulated_host.cpp simulator.cpp steady_client.cpp timeline.cpp workload_client.cpp)
synod_sources(synod_simulation classes
  program_options.cpp client_endpoint.cpp history.cpp linearizability.cpp model.cpp network.cpp platter.cpp random.cpp reference.cpp
  tcp.cpp trace.cpp wire_copy.cpp)

# Installed headers: the entry point and the interface for a user's workload.
set(api random.hpp simulator.hpp workload.hpp)
list(TRANSFORM api PREPEND ${SYNOD_INCLUDE}/synod/simulation/)
target_sources(synod_simulation PUBLIC FILE_SET api TYPE HEADERS BASE_DIRS ${SYNOD_INCLUDE} FILES ${api})

if(SYNOD_APPS)
  add_executable(synod-sim main.cpp)
  target_link_libraries(synod-sim PRIVATE synod_simulation $<TARGET_NAME_IF_EXISTS:synod::mimalloc>)
  target_precompile_headers(synod-sim REUSE_FROM synod_messages)
endif()
