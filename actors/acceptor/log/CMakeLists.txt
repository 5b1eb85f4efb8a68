synod_sources(synod
  log_recovery.cpp
  log_segments.cpp
  salvage.cpp
  write_ahead_log.cpp
)
