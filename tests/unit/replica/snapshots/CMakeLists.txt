synod_sources(unit-tests
  snapshot_copy_test.cpp
  snapshot_file_test.cpp
  snapshots_test.cpp
)
