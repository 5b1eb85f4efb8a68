synod_sources(synod
  metrics_text.cpp
  monitor_actor.cpp
  monitor_web_ui.cpp
  server.cpp
)
