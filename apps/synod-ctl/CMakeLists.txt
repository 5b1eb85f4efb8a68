# The parts that have unit tests are a library.
add_library(synod_ctl STATIC)
synod_sources(synod_ctl
  download.cpp
  explain.cpp
  status.cpp
  status_request.cpp
  table.cpp
)
target_link_libraries(synod_ctl PUBLIC synod nlohmann_json::nlohmann_json)
target_precompile_headers(synod_ctl REUSE_FROM synod_messages)

add_executable(synod-ctl)
synod_sources(synod-ctl
  backup.cpp
  changes.cpp
  compare.cpp
  main.cpp
  node_connection.cpp
  ok_to_stop.cpp
  restore.cpp
  secrets.cpp
)
target_link_libraries(synod-ctl PRIVATE synod_ctl CLI11::CLI11)
target_precompile_headers(synod-ctl REUSE_FROM synod_messages)
