synod_sources(synod
  restore.cpp
  restored_log.cpp
  surviving_commands.cpp
  surviving_nodes.cpp
  surviving_slots.cpp
  survivors.cpp
)
