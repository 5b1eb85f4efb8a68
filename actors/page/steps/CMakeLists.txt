synod_sources(synod_page
  recent_commands.cpp
  recorder.cpp
  recorder_roles.cpp
  recorder_windows.cpp
)
