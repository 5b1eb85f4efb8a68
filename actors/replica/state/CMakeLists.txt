synod_sources(synod
  execution.cpp
  execution_reserved.cpp
  session_table.cpp
)
