synod_sources(synod
  change.cpp
  change_requests.cpp
  healing.cpp
)
