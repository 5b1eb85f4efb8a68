synod_sources(synod
  tree.cpp
  tree_builder.cpp
  tree_changes.cpp
  tree_nodes.cpp
)
synod_headers(synod tree.hpp tree_builder.hpp tree_nodes.hpp)
