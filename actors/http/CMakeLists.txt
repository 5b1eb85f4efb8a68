synod_sources(synod
  metrics_text.cpp
  monitor_actor.cpp
  monitor_page.cpp
  server.cpp
)
