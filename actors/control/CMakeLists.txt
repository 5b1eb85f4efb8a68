# synod-ctl is a library, so that users can build it with their own roles and state machines.
add_library(synod_control STATIC)
set_target_properties(synod_control PROPERTIES EXPORT_NAME control)
add_library(synod::control ALIAS synod_control)
target_link_libraries(synod_control PUBLIC synod PRIVATE synod::hiredis $<BUILD_INTERFACE:CLI11::CLI11> $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>)
target_precompile_headers(synod_control REUSE_FROM synod_messages)

synod_sources(synod_control
  backup.cpp
  changes.cpp
  compare.cpp
  download.cpp
  explain.cpp
  node_connection.cpp
  ok_to_stop.cpp
  restore.cpp
  run_control.cpp
  secrets.cpp
  status.cpp
  status_request.cpp
  table.cpp
)
synod_folders(import import)
synod_headers(synod_control
  run_control.hpp
)
