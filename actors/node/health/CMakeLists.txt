synod_sources(synod
  cluster_status.cpp
  health_history.cpp
  health_probes.cpp
  node_report.cpp
  ok_to_stop.cpp
  slot_history.cpp
)
