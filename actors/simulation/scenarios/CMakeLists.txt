synod_sources(synod_simulation
  scenario.cpp
  scenarios.cpp
  scripted_cluster.cpp
)
