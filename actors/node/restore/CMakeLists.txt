synod_sources(synod
  restore.cpp
  surviving_slots.cpp
)
