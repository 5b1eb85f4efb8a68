synod_sources(synod
  notification_feed.cpp
  subscriptions.cpp
  waiters.cpp
)
