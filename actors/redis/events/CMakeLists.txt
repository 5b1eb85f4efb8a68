synod_sources(synod_store
  change_feed.cpp
  key_events.cpp
  subscriber_counts.cpp
)
