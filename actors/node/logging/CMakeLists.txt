synod_sources(synod
  log_format.cpp
  logging.cpp
  service_manager.cpp
)
