synod_sources(unit-tests key_value_test.cpp)
