synod_sources(unit-tests client_test.cpp)
