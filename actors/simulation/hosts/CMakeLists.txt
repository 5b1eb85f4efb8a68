synod_sources(synod_simulation
  disk_queue.cpp
  simulated_cluster.cpp
  simulated_host.cpp
  simulated_restore.cpp
  simulated_transport.cpp
  user_roles.cpp
)
