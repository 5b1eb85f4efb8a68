synod_sources(synod
  metrics_text.cpp
  monitor.cpp
  server.cpp
)
