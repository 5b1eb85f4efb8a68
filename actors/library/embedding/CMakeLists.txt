synod_sources(synod
  administration.cpp
  backup_files.cpp
  connect.cpp
  embedding.cpp
  local_cluster.cpp
  local_directories.cpp
  node.cpp
  replica_finder.cpp
  run.cpp
)
synod_headers(synod
  backup_files.hpp
  connect.hpp
  local_cluster.hpp
  node.hpp
  run.hpp
)

# Programs include this header as <synod/synod.hpp>.
set(generated ${PROJECT_BINARY_DIR}/generated)
configure_file(synod.hpp ${generated}/synod/synod.hpp COPYONLY)
target_sources(synod PUBLIC FILE_SET api TYPE HEADERS BASE_DIRS ${generated} FILES ${generated}/synod/synod.hpp)
