synod_sources(synod_simulation
  client_endpoint.cpp
  orders.cpp
  resp_client.cpp
  session_client.cpp
  steady_client.cpp
  workload_client.cpp
)
synod_headers(synod_simulation workload.hpp)
