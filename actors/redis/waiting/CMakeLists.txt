synod_sources(synod_gateway
  listeners.cpp
  notification_feed.cpp
  subscriptions.cpp
  waiters.cpp
)
