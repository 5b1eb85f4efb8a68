synod_sources(synod
  actor_directory.cpp
  basp_codec.cpp
  basp_link.cpp
  certificates.cpp
  cluster_keys.cpp
  connector.cpp
  disk_ring.cpp
  handshake_queue.cpp
  link_broker.cpp
  link_handshake.cpp
  link_lanes.cpp
  link_middleman.cpp
  link_socket.cpp
  listener.cpp
  loop_clock.cpp
  loop_scheduler.cpp
  loop_watchdog.cpp
  socket_server.cpp
  socket_server_trust.cpp
  system_config.cpp
  tls_stream.cpp
)

# This source is compiled alone, because <linux/tcp.h> conflicts with libc's header.
target_sources(synod PRIVATE tcp.cpp)
set_source_files_properties(tcp.cpp TARGET_DIRECTORY synod PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
