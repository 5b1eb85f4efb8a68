synod_sources(synod
  dev_page.cpp
  health_page.cpp
  page_json.cpp
)
