synod_sources(unit-tests
  download_test.cpp
  explain_test.cpp
  status_test.cpp
)
