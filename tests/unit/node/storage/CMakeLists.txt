synod_sources(unit-tests
  data_directory_test.cpp
  local_disk_test.cpp
  verify_test.cpp
)
