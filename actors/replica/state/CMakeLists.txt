synod_sources(synod
  execution.cpp
  execution_reserved.cpp
  kept_result.cpp
  machine_tasks.cpp
  session_table.cpp
)
