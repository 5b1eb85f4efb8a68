synod_folders(process COLD command_line config logging process)
synod_folders(members COLD actor links members health restore admin)
synod_folders(io storage)
