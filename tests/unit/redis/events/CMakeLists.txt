synod_sources(unit-tests key_events_test.cpp)
