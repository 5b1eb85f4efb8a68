add_executable(fixtures)
synod_sources(fixtures
  main.cpp
  connection.cpp
  log_reader.cpp
  log_writer.cpp
  messages.cpp
)
target_link_libraries(fixtures PRIVATE synod_store absl::strings)
synod_unoptimized(fixtures)
add_test(NAME fixtures COMMAND fixtures check ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(fixtures PROPERTIES TIMEOUT 900)
