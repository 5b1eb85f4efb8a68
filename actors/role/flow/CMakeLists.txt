synod_headers(synod
  backoff.hpp
  flow_control.hpp
  peers.hpp
  transfer_watch.hpp
)
