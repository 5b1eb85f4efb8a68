find_package(doctest REQUIRED)

add_executable(unit-tests main.cpp)
# Tests that include environment.hpp.
synod_sources(unit-tests roles
  acceptor/acceptor_explain_test.cpp acceptor/acceptor_full_test.cpp acceptor/acceptor_lease_test.cpp acceptor/acceptor_test.cpp
  acceptor/acceptor_truncation_test.cpp
  client/client_test.cpp
  gateway/gateway_commands_test.cpp gateway/gateway_test.cpp gateway/gateway_unread_test.cpp
  leader/commander_test.cpp leader/leader_elections_test.cpp leader/leader_full_disk_test.cpp leader/leader_lease_test.cpp
  leader/leader_members_test.cpp leader/leader_test.cpp leader/leader_thrifty_test.cpp leader/scout_test.cpp
  replica/replica_lease_test.cpp replica/replica_members_test.cpp replica/replica_reading_test.cpp
  replica/replica_routing_test.cpp replica/replica_sessions_test.cpp replica/replica_snapshot_test.cpp replica/replica_test.cpp
  role/error_handlers_test.cpp role/events_test.cpp)
synod_sources(unit-tests node
  node/transport/actor_directory_test.cpp
  node/members/hello_test.cpp node/members/membership_test.cpp node/members/node_test.cpp node/members/shared_settings_test.cpp
  node/process/cluster_file_test.cpp node/process/process_test.cpp node/process/run_test.cpp
  node/storage/restore_test.cpp node/storage/verify_test.cpp
  simulation/network_test.cpp simulation/simulator_test.cpp)
# Tests that do not include environment.hpp.
synod_sources(unit-tests node-classes
  bench/command_source_test.cpp bench/latencies_test.cpp bench/stages_test.cpp
  ctl/download_test.cpp ctl/explain_test.cpp ctl/status_test.cpp
  messages/configuration_test.cpp messages/message_test.cpp messages/operations_test.cpp messages/recent_blocks_test.cpp
  node/members/change_test.cpp node/members/peer_identities_test.cpp
  node/transport/basp_codec_test.cpp node/transport/bulk_queue_test.cpp node/transport/connector_test.cpp
  node/transport/link_broker_test.cpp node/transport/link_handshake_test.cpp node/transport/loop_scheduler_test.cpp
  node/transport/peer_listener_test.cpp node/transport/rejected_peers_test.cpp node/transport/remote_link_test.cpp
  node/transport/socket_server_test.cpp node/transport/tcp_test.cpp
  node/process/credentials_test.cpp
  node/storage/data_directory_test.cpp node/storage/disk_ring_test.cpp node/storage/local_disk_test.cpp
  role/internal/client_session_test.cpp role/internal/durable_message_test.cpp role/internal/error_text_test.cpp
  role/internal/explained_test.cpp role/internal/operation_buffer_test.cpp role/internal/recent_slots_test.cpp
  role/internal/record_test.cpp role/internal/user_table_test.cpp
  role/backoff_test.cpp role/check_invariant_test.cpp role/command_table_test.cpp role/flow_control_test.cpp role/peers_test.cpp role/progress_test.cpp
  simulation/linearizability_test.cpp simulation/platter_test.cpp)
synod_sources(unit-tests role-classes
  acceptor/accepted_test.cpp acceptor/disk_space_test.cpp acceptor/granted_lease_test.cpp acceptor/learners_test.cpp
  acceptor/log_test.cpp acceptor/log_truncation_test.cpp acceptor/pending_replies_test.cpp acceptor/recovery_test.cpp
  acceptor/segments_test.cpp acceptor/surviving_slots_test.cpp
  gateway/connection_login_test.cpp gateway/connection_test.cpp gateway/connection_transaction_test.cpp
  gateway/local_commands_test.cpp gateway/resp_test.cpp gateway/transaction_test.cpp
  leader/cluster_clock_test.cpp leader/decided_slots_test.cpp leader/full_acceptors_test.cpp leader/in_flight_proposals_test.cpp
  leader/leader_transfer_test.cpp leader/leadership_test.cpp leader/lease_test.cpp leader/pvalues_test.cpp
  leader/slot_recovery_test.cpp leader/thrifty_quorum_test.cpp leader/waiting_for_credit_test.cpp
  replica/catch_up_test.cpp replica/clients_test.cpp replica/common_rules_test.cpp replica/decisions_test.cpp
  replica/execution_test.cpp replica/followers_test.cpp replica/key_value_entry_test.cpp replica/key_value_snapshot_test.cpp
  replica/key_value_test.cpp replica/key_value_versions_test.cpp replica/log_clock_test.cpp replica/proposer_test.cpp
  replica/read_rounds_test.cpp replica/request_table_test.cpp replica/sessions_test.cpp replica/snapshot_copy_test.cpp
  replica/snapshot_file_test.cpp replica/snapshots_test.cpp)
set_source_files_properties(main.cpp PROPERTIES COMPILE_DEFINITIONS SYNOD_CONFIG_DIRECTORY="${PROJECT_SOURCE_DIR}/config"
  SKIP_PRECOMPILE_HEADERS ON)
target_include_directories(unit-tests PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(unit-tests PRIVATE synod_simulation synod_ctl synod_bench doctest::doctest)
# Optimizing the tests takes much longer than it saves. Because of -O0, they need their own precompiled header.
target_compile_options(unit-tests PRIVATE -O0)
target_precompile_headers(unit-tests PRIVATE <synod/messages/precompiled.hpp> <doctest/doctest.h>)
target_compile_definitions(unit-tests PRIVATE DOCTEST_CONFIG_SUPER_FAST_ASSERTS) # An exception in an assertion ends its test case.
# Four parts that can run in parallel.
add_test(NAME unit-node COMMAND unit-tests --source-file=*/node/*)
add_test(NAME unit-simulation COMMAND unit-tests --source-file=*/simulation/* --test-case-exclude=*seed*)
add_test(NAME unit-seeds COMMAND unit-tests --source-file=*/simulation/* --test-case=*seed*)
add_test(NAME unit-roles COMMAND unit-tests --source-file-exclude=*/node/*,*/simulation/*)

add_executable(find-mutants)
synod_sources(find-mutants all simulation/find_mutants.cpp simulation/mutants.cpp simulation/mutants/acceptors.cpp
  simulation/mutants/gateways.cpp simulation/mutants/leaders.cpp simulation/mutants/replicas.cpp)
target_include_directories(find-mutants PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(find-mutants PRIVATE synod_simulation)
target_precompile_headers(find-mutants REUSE_FROM synod_messages)
add_test(NAME mutants COMMAND find-mutants --seeds ${CMAKE_CURRENT_SOURCE_DIR}/simulation/mutants.md)
add_test(NAME simulation COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/simulation/check $<TARGET_FILE:synod-sim>)
# A short simulation with new seeds, for builds that run ten times slower.
add_test(NAME short-simulation COMMAND synod-sim --runs=30 --virtual-seconds=20)
set_tests_properties(mutants simulation PROPERTIES TIMEOUT 900 RUN_SERIAL ON) # Each uses all processors.

if(SYNOD_FUZZERS)
  foreach(target client link member)
    add_executable(fuzz-${target} fuzz/${target}.cpp)
    target_include_directories(fuzz-${target} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
    target_link_libraries(fuzz-${target} PRIVATE synod_simulation -fsanitize=fuzzer)
    target_precompile_headers(fuzz-${target} REUSE_FROM synod_messages)
  endforeach()
  set(briefly -seed=1 -len_control=0 -max_len=1000 -timeout=60)
  add_test(NAME fuzz-client COMMAND fuzz-client ${briefly} -runs=10000 -dict=${CMAKE_CURRENT_SOURCE_DIR}/fuzz/client.dict)
  add_test(NAME fuzz-link COMMAND fuzz-link ${briefly} -runs=5000)
  add_test(NAME fuzz-member COMMAND fuzz-member ${briefly} -runs=1000)
endif()

find_package(PkgConfig REQUIRED)
# tests/run installs the dependencies of the end-to-end tests. A build without them skips these tests.
find_program(SYSTEM_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH)
pkg_check_modules(hiredis IMPORTED_TARGET hiredis)
if(SYSTEM_PYTHON AND hiredis_FOUND)
  add_executable(hiredis-client end_to_end/hiredis_client.cpp)
  target_link_libraries(hiredis-client PRIVATE PkgConfig::hiredis)
  set_target_properties(hiredis-client PROPERTIES CXX_EXTENSIONS ON)
  add_executable(flooding-node end_to_end/flooding_node.cpp)
  target_link_libraries(flooding-node PRIVATE synod)
  target_precompile_headers(flooding-node REUSE_FROM synod_messages)
  # These tests run in parallel, each on its own ports. The slowest ones start first.
  add_test(NAME end-to-end-soak COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/soak/run --minutes=1)
  set(end_to_end identity returns backup survivors old_copies lost_cache network members restarts bench clients threads bad_input faults full_disks leases readme simulator
    links secret_change logins placement clocks differential strangers snapshots large_replies inspection)
  foreach(test ${end_to_end})
    add_test(NAME end-to-end-${test} COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/end_to_end/${test}.py)
  endforeach()
  list(TRANSFORM end_to_end PREPEND end-to-end-)
  set_tests_properties(end-to-end-soak ${end_to_end} PROPERTIES
    ENVIRONMENT SYNOD_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY} LABELS end-to-end TIMEOUT 600 SKIP_RETURN_CODE 77)
  add_test(NAME soak-checker COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/soak/checker_test.py)
  add_test(NAME soak-checks COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/soak/checks_test.py)
  add_test(NAME installed COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/end_to_end/installed ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
  set_tests_properties(installed PROPERTIES LABELS installed TIMEOUT 900 RUN_SERIAL ON)
else()
  message(STATUS "skipping end-to-end tests: python3 or hiredis is missing (tests/run installs them)")
endif()

find_program(SPIN spin)
if(SPIN)
  add_test(NAME model COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/model/check)
  set_tests_properties(model PROPERTIES TIMEOUT 600)
else()
  message(STATUS "skipping the model check of the Synod protocol: spin is missing (tests/run installs it)")
endif()

# Benchmarks are built with the tests and run by hand.
add_executable(log-benchmark benchmarks/log_benchmark.cpp)
target_include_directories(log-benchmark PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(log-benchmark PRIVATE synod)
target_precompile_headers(log-benchmark REUSE_FROM synod_messages)

add_test(NAME format COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/check-format) # A script named `format` would shadow <format>.
set_tests_properties(format PROPERTIES SKIP_RETURN_CODE 77)
add_test(NAME layers COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/layers)
