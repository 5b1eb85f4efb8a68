synod_sources(synod
  data_directory.cpp
  local_disk.cpp
  local_file.cpp
  stored_commands.cpp
  verify.cpp
)
