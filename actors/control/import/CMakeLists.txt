synod_sources(synod_control
  import.cpp
  import_report.cpp
  key_copier.cpp
  key_reader.cpp
  redis_client.cpp
  redis_url.cpp
)
