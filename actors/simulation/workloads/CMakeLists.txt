synod_sources(synod_simulation
  client_endpoint.cpp
  data_type_clients.cpp
  data_type_commands.cpp
  orders.cpp
  resp_caller.cpp
  resp_client.cpp
  resp_text.cpp
  session_client.cpp
  steady_client.cpp
  workload_client.cpp
)
synod_headers(synod_simulation workload.hpp)
