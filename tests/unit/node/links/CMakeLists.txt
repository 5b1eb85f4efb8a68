synod_sources(unit-tests
  hello_exchange_test.cpp
  link_table_test.cpp
  release_test.cpp
)
