synod_sources(synod
  log.cpp
  recovery.cpp
  segments.cpp
)
