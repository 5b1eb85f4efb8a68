synod_sources(unit-tests
  log_test.cpp
  recovery_test.cpp
  salvage_test.cpp
  segments_test.cpp
)
