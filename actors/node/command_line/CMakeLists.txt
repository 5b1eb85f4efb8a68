synod_sources(synod
  command_line.cpp
  program_options.cpp
  terminal_progress.cpp
)
