synod_sources(unit-tests
  entry_test.cpp
  key_value_snapshot_test.cpp
  key_value_versions_test.cpp
)
