synod_sources(synod
  log.cpp
  recovery.cpp
  salvage.cpp
  segments.cpp
)
