add_executable(hiredis-client hiredis_client.cpp)
target_link_libraries(hiredis-client PRIVATE PkgConfig::hiredis)
set_target_properties(hiredis-client PROPERTIES CXX_EXTENSIONS ON)
add_executable(flooding-node flooding_node.cpp)
target_link_libraries(flooding-node PRIVATE synod)
target_precompile_headers(flooding-node REUSE_FROM synod_messages)
add_executable(orders-node orders_node.cpp)
target_link_libraries(orders-node PRIVATE synod_simulation)
target_precompile_headers(orders-node REUSE_FROM synod_messages)
# These tests run in parallel, each on its own ports. The slowest ones start first.
add_test(NAME end-to-end-soak COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/../soak/run --minutes=1)
set(end_to_end identity rejoin backup survivors old_copies lost_cache network members embedded_scheduler bench clients threads bad_input faults full_disks leases readme simulator
  links secret_change logins certificates floods service failovers placement clocks differential data_types import_redis scripts unauthenticated snapshots large_replies inspection upgrades
  different_states alerts load_balancer sentinel http_port store_limit records dev_page embedded_counter)
foreach(test ${end_to_end})
  add_test(NAME end-to-end-${test} COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${test}_test.py)
endforeach()
list(TRANSFORM end_to_end PREPEND end-to-end-)
set_tests_properties(end-to-end-soak ${end_to_end} PROPERTIES
  ENVIRONMENT SYNOD_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY} LABELS end-to-end TIMEOUT 600 SKIP_RETURN_CODE 77)
add_test(NAME soak-checker COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/../soak/checker_test.py)
add_test(NAME soak-checks COMMAND ${SYSTEM_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/../soak/checks_test.py)
add_test(NAME installed COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/installed ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
set_tests_properties(installed PROPERTIES LABELS installed TIMEOUT 900 RUN_SERIAL ON)
