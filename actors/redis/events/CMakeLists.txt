synod_sources(synod
  change_feed.cpp
  key_events.cpp
  notification.cpp
  subscriber_counts.cpp
)
