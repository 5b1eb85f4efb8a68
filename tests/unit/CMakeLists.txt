find_package(doctest REQUIRED)
find_package(nlohmann_json REQUIRED)

add_executable(unit-tests main.cpp)
synod_folders(node node transport simulation)
synod_folders(replica replica)
synod_folders(redis redis)
synod_folders(library library)
synod_folders(leader leader acceptor client)
synod_folders(role role messages control http page trees)
if(SYNOD_STORE)
  synod_folders(role bench)
  target_link_libraries(unit-tests PRIVATE synod_bench)
endif()
set_source_files_properties(main.cpp PROPERTIES COMPILE_DEFINITIONS SYNOD_CONFIG_DIRECTORY="${PROJECT_SOURCE_DIR}/config"
  SKIP_PRECOMPILE_HEADERS ON)
target_include_directories(unit-tests PRIVATE . .. ${PROJECT_SOURCE_DIR}/apps)
target_link_libraries(unit-tests PRIVATE synod_simulation synod_control nlohmann_json::nlohmann_json synod_store doctest::doctest)
# Optimizing the tests takes much longer than it saves. Because of -O0, they need their own precompiled header.
target_compile_options(unit-tests PRIVATE -O0)
target_precompile_headers(unit-tests PRIVATE <synod/messages/precompiled.hpp> <doctest/doctest.h>)
target_compile_definitions(unit-tests PRIVATE DOCTEST_CONFIG_SUPER_FAST_ASSERTS) # An exception in an assertion ends its test case.
set(timeout 900)
if(CMAKE_CROSSCOMPILING_EMULATOR) # QEMU is slow, and does not pass on the counters of TCP_INFO.
  set(timeout 3600)
  set(not_emulated "--test-case-exclude=a host that acknowledges nothing*,only bytes that reached the peer*")
endif()
# Five parts that can run in parallel.
add_test(NAME unit-node COMMAND unit-tests --source-file=*/node/*,*/transport/* ${not_emulated})
add_test(NAME unit-embedding COMMAND unit-tests --source-file=*/embedding/*)
add_test(NAME unit-simulation COMMAND unit-tests --source-file=*/simulation/* "--test-suite-exclude=long runs")
add_test(NAME unit-long-runs COMMAND unit-tests "--test-suite=long runs")
add_test(NAME unit-roles COMMAND unit-tests --source-file-exclude=*/node/*,*/transport/*,*/embedding/*,*/simulation/*)
set_tests_properties(unit-embedding unit-node unit-simulation unit-long-runs unit-roles PROPERTIES TIMEOUT ${timeout})
