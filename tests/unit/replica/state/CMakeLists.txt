synod_sources(unit-tests
  execution_test.cpp
  session_table_test.cpp
)
