synod_sources(synod
  change.cpp
  change_requests.cpp
  pending_change.cpp
)
