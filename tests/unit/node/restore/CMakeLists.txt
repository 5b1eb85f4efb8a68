synod_sources(unit-tests
  restore_test.cpp
  surviving_slots_test.cpp
)
