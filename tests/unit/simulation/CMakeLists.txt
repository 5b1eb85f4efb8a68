synod_sources(unit-tests simulator_test.cpp)
add_subdirectory(checks)
add_subdirectory(world)
