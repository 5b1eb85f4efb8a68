synod_sources(synod
  redis_text.cpp
  resp.cpp
)
synod_headers(synod redis_text.hpp)
