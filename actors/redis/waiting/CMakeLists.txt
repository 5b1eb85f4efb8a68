synod_sources(synod
  listeners.cpp
  notification_feed.cpp
  subscriptions.cpp
  waiters.cpp
)
