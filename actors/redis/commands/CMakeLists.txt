synod_sources(synod
  info.cpp
  keys.cpp
  strings.cpp
)
