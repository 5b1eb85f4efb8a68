add_executable(samples)
synod_sources(samples
  main.cpp
  log_reader.cpp
  log_writer.cpp
  messages.cpp
)
target_link_libraries(samples PRIVATE synod_store)
target_compile_options(samples PRIVATE -O0) # Optimizing takes much longer than it saves.
add_test(NAME samples COMMAND samples check ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(samples PROPERTIES TIMEOUT 900)
