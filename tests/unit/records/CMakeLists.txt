synod_sources(unit-tests
  page_test.cpp
)
