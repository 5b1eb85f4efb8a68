synod_library(sqlite)
target_link_libraries(synod_sqlite PRIVATE synod::sqlite3 synod::xxhash)

synod_sources(synod_sqlite
  connection.cpp
  database.cpp
  dump.cpp
  file_system.cpp
  query_limit.cpp
  rules.cpp
  statements.cpp
  tables.cpp
)
synod_headers(synod_sqlite
  database.hpp
  values.hpp
)
