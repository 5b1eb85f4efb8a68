synod_sources(synod
  metrics_text.cpp
  monitor.cpp
  monitor_page.cpp
  server.cpp
)
