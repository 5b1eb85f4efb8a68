synod_sources(unit-tests
  change_test.cpp
  hello_test.cpp
  membership_test.cpp
  node_test.cpp
  peer_identities_test.cpp
  shared_settings_test.cpp
)
