synod_sources(unit-tests
  state_comparison_test.cpp
)
