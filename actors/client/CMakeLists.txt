synod_sources(synod client.cpp)
synod_headers(synod client.hpp)
