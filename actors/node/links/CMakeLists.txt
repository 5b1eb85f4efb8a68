synod_sources(synod
  admission.cpp
  hello_exchange.cpp
  link_table.cpp
  peer_link.cpp
  release.cpp
)
