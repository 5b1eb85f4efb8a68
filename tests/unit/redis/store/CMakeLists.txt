synod_sources(unit-tests
  collections_test.cpp
  entry_test.cpp
  extended_float_test.cpp
  key_value_snapshot_test.cpp
  key_value_versions_test.cpp
  receipt_table_test.cpp
)
