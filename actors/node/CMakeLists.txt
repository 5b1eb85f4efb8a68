synod_subdirectories(process COLD command_line config logging process)
synod_subdirectories(members COLD actor links members health restore admin)
synod_subdirectories(io storage)
