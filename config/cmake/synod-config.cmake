# find_package(synod) provides synod::synod, and synod::gateway, synod::store, synod::web_ui, synod::sqlite, synod::simulation and synod::control.
include(${CMAKE_CURRENT_LIST_DIR}/compiler.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/synod-dependencies.cmake)
include(${CMAKE_CURRENT_LIST_DIR}/synod-targets.cmake)
