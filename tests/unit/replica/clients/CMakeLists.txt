synod_sources(unit-tests
  clients_test.cpp
  followers_test.cpp
)
