synod_sources(unit-tests
  client_outbox_test.cpp
  clients_test.cpp
  followers_test.cpp
)
