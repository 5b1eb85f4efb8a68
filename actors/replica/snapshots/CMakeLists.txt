synod_sources(synod
  snapshot_copy.cpp
  snapshot_fetcher.cpp
  snapshot_file.cpp
  snapshot_service.cpp
  snapshot_serving.cpp
  snapshots.cpp
)
