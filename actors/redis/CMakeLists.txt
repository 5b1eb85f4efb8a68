add_subdirectory(commands)
add_subdirectory(gateway)
add_subdirectory(protocol)
add_subdirectory(store)
