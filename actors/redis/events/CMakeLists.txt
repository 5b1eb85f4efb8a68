synod_sources(synod
  change_feed.cpp
  key_events.cpp
  subscriber_counts.cpp
)
