synod_sources(synod
  config.cpp
  info.cpp
  keys.cpp
  strings.cpp
)
