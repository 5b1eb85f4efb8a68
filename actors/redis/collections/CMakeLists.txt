synod_sources(synod_store
  sorted_set.cpp
  stream.cpp
  tree.cpp
  tree_changes.cpp
  tree_nodes.cpp
)
