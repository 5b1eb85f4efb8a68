synod_sources(unit-tests
  administration_test.cpp
  calls_test.cpp
  changed_types_test.cpp
  node_test.cpp
  roles_test.cpp
  run_test.cpp
)
