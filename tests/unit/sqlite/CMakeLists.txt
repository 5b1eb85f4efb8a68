synod_sources(unit-tests
  cluster_test.cpp
  database_test.cpp
)
