synod_sources(synod
  built_in.cpp
  cluster_file.cpp
  command_line.cpp
  config_files.cpp
  credentials.cpp
  hosted_node.cpp
  http_port.cpp
  log_format.cpp
  logging.cpp
  memory_limits.cpp
  process.cpp
  program_options.cpp
  service_manager.cpp
  terminal_progress.cpp
)
synod_headers(synod
  built_in.hpp
)

set(SYNOD_GROUP members) # The node actor shares most templates with its parts.
synod_sources(synod
  node_manager.cpp
  node_manager_links.cpp
  startup.cpp
  waiting_node.cpp
)
