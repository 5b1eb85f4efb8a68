synod_sources(find-mutants
  acceptors.cpp
  databases.cpp
  gateways.cpp
  leaders.cpp
  nodes.cpp
  replicas.cpp
)
