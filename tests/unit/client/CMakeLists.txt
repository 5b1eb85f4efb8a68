synod_sources(unit-tests
  client_session_test.cpp
  client_test.cpp
  operation_buffer_test.cpp
  replica_latencies_test.cpp
  replica_selector_test.cpp
  write_window_test.cpp
)
