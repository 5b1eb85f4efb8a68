synod_sources(synod_simulation
  orders.cpp
  plan.cpp
  random.cpp
  small_limits.cpp
)
synod_headers(synod_simulation random.hpp workload.hpp)
