synod_sources(synod_simulation
  limit_scenarios.cpp
  member_scenarios.cpp
  scenario.cpp
  scenarios.cpp
  scripted_cluster.cpp
  scripted_operator.cpp
)
