synod_sources(synod
  download.cpp
  node_connection.cpp
  snapshot_fetch.cpp
)
