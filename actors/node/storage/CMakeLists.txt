synod_sources(synod
  local_disk.cpp
  local_file.cpp
)
synod_cold_sources(setup synod
  data_directory.cpp
  membership.cpp
  peer_identities.cpp
  shared_settings.cpp
  stored_commands.cpp
  verify.cpp
)
