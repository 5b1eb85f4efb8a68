synod_sources(synod
  hello_exchange.cpp
  release.cpp
)
