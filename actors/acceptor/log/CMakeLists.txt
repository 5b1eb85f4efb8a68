synod_sources(synod
  log_recovery.cpp
  log_scan.cpp
  log_segments.cpp
  write_ahead_log.cpp
)
