synod_sources(unit-tests tree_test.cpp)
