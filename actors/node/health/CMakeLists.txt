synod_sources(synod
  health_probes.cpp
  ok_to_stop.cpp
)
