add_executable(samples)
synod_sources(samples
  main.cpp
  log_reader.cpp
  log_writer.cpp
  messages.cpp
)
target_link_libraries(samples PRIVATE synod_store)
synod_unoptimized(samples)
add_test(NAME samples COMMAND samples check ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(samples PROPERTIES TIMEOUT 900)
