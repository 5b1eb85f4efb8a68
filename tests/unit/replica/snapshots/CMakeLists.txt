synod_sources(unit-tests
  snapshot_copy_test.cpp
  snapshot_fetcher_test.cpp
  snapshot_file_test.cpp
  snapshot_service_test.cpp
  snapshots_test.cpp
  write_hold_test.cpp
)
