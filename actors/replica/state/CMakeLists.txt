synod_sources(synod
  execution.cpp
  execution_reserved.cpp
  kept_result.cpp
  session_table.cpp
)
