synod_sources(synod
  notification.cpp
  redis_text.cpp
  resp.cpp
  store_contract.cpp
)
synod_headers(synod redis_text.hpp)
