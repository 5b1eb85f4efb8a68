synod_sources(synod
  hello_exchange.cpp
  link_table.cpp
  peer_link.cpp
  release.cpp
)
