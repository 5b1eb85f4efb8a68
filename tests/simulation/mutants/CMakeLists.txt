synod_sources(find-mutants
  acceptors.cpp
  gateways.cpp
  leaders.cpp
  nodes.cpp
  replicas.cpp
)
