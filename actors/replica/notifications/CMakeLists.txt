synod_sources(synod
  notification_log.cpp
  subscribers.cpp
)
