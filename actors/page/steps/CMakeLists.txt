synod_sources(synod_page
  recorder.cpp
  recorder_roles.cpp
  recorder_windows.cpp
)
