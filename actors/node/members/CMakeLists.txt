synod_sources(synod
  change.cpp
)
