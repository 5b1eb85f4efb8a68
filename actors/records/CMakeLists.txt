synod_sources(synod
  message_facts.cpp
  recorder.cpp
  recorder_roles.cpp
  recorder_windows.cpp
)
