synod_sources(unit-tests
  cluster_file_test.cpp
  credentials_test.cpp
  log_format_test.cpp
  memory_limits_test.cpp
  node_manager_test.cpp
  process_test.cpp
)
