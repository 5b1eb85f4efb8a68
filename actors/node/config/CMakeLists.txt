synod_sources(synod
  cluster_file.cpp
  config_files.cpp
  credentials.cpp
)
