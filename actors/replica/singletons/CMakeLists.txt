synod_sources(synod
  singleton_table.cpp
)
