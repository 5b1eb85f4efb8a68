synod_sources(synod
  entry.cpp
  key_value.cpp
  machine.cpp
  snapshot.cpp
  store.cpp
)
