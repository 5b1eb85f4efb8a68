synod_sources(synod
  node_health.cpp
  node_links.cpp
  node_manager.cpp
  node_members.cpp
  node_part.cpp
  waiting_node.cpp
)
