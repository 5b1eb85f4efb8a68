synod_sources(unit-tests
  change_test.cpp
)
