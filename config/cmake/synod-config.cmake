# find_package(synod) provides the library, synod::synod, and the simulator for custom roles and state machines,
# synod::simulation.
include(${CMAKE_CURRENT_LIST_DIR}/synod-dependencies.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/synod-targets.cmake)
