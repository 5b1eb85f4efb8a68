synod_sources(synod
  tree.cpp
  tree_changes.cpp
  tree_nodes.cpp
)
synod_headers(synod tree.hpp)
