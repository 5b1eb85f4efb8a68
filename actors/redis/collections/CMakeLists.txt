synod_sources(synod_store
  sorted_set.cpp
  stream.cpp
)
