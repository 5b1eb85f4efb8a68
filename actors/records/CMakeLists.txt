synod_sources(synod
  recorder.cpp
  recorder_roles.cpp
  recorder_windows.cpp
)
